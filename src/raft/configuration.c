#include "raft/configuration.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/level.h"
#include "base/name.h"

/* First byte of every body. Format 2 has keys, guests, invites, revoked keys and the cause, from LEVEL_KEYS on.
 * From LEVEL_ENTRANCE on, it also has where invites were made, how members joined, and the names of their users. */
enum { FORMAT_1 = 1, FORMAT_2 = 2 };

enum { FLAG_PREFERRED = 1, FLAG_WITNESS = 2, FLAG_GUEST = 4, FLAG_KEY = 8, FLAG_BY = 16, FLAG_ENTRANCE = 32, FLAG_NODE = 64,
       FLAG_USERS = 128, FLAG_STEM = 128 /* of an invite */ };

struct raft_configuration *raft_configuration_copy(const struct raft_configuration *source, size_t extra)
{
        size_t count = source ? source->count : 0;
        struct raft_configuration *copy;

        copy = alloc_zeroed(1, sizeof(*copy) + (count + extra) * sizeof(copy->members[0]));
        copy->level = LEVEL_FIRST;
        if (!source)
                return copy;
        copy->index = source->index;
        copy->level = source->level;
        copy->invite_count = source->invite_count;
        memcpy(copy->invites, source->invites, sizeof(copy->invites));
        copy->revoked_count = source->revoked_count;
        memcpy(copy->revoked, source->revoked, sizeof(copy->revoked));
        copy->count = count;
        if (count > 0)
                memcpy(copy->members, source->members, count * sizeof(copy->members[0]));
        return copy;
}

const struct raft_member *raft_configuration_next(const struct raft_configuration *configuration, uint64_t after)
{
        size_t low = 0, high = configuration->count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;

                if (configuration->members[middle].id > after)
                        high = middle;
                else
                        low = middle + 1;
        }
        return low < configuration->count ? &configuration->members[low] : NULL;
}

const struct raft_member *raft_configuration_find(const struct raft_configuration *configuration, uint64_t id)
{
        const struct raft_member *member = raft_configuration_next(configuration, id - 1);

        return member && member->id == id ? member : NULL;
}

const struct raft_member *raft_configuration_find_incarnation(const struct raft_configuration *configuration, struct id128 incarnation)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (id128_equal(configuration->members[i].incarnation, incarnation))
                        return &configuration->members[i];
        return NULL;
}

const struct raft_member *raft_configuration_find_name(const struct raft_configuration *configuration, const char *name)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (strcmp(configuration->members[i].name, name) == 0)
                        return &configuration->members[i];
        return NULL;
}

const struct raft_member *raft_configuration_find_key(const struct raft_configuration *configuration, const struct digest *key)
{
        for (size_t i = 0; i < configuration->count; i++)
                if (digest_equal(&configuration->members[i].key, key))
                        return &configuration->members[i];
        return NULL;
}

const struct raft_invite *raft_configuration_find_invite(const struct raft_configuration *configuration, const struct digest *secret)
{
        for (size_t i = 0; i < configuration->invite_count; i++)
                if (digest_equal(&configuration->invites[i].secret, secret))
                        return &configuration->invites[i];
        return NULL;
}

char *raft_invite_id(const struct digest *secret, char id[RAFT_INVITE_ID_BYTES])
{
        char hex[DIGEST_TEXT_BYTES];

        (void)snprintf(id, RAFT_INVITE_ID_BYTES, "%.*s", RAFT_INVITE_ID_BYTES - 1, digest_format(secret, hex));
        return id;
}

bool raft_invite_is_open(const struct raft_invite *invite, const char *id)
{
        char own[RAFT_INVITE_ID_BYTES];

        return invite->uses > 0 && (strcmp(id, RAFT_INVITE_ALL) == 0 || strcmp(id, raft_invite_id(&invite->secret, own)) == 0);
}

bool raft_configuration_is_revoked(const struct raft_configuration *configuration, const struct digest *key)
{
        for (size_t i = 0; i < configuration->revoked_count; i++)
                if (digest_equal(&configuration->revoked[i].key, key))
                        return true;
        return false;
}

bool raft_configuration_is_barred(const struct raft_configuration *configuration, const struct raft_entrance *entrance)
{
        for (size_t i = 0; i < configuration->revoked_count && entrance->host != 0; i++)
                if (configuration->revoked[i].entrance.invite == entrance->invite && configuration->revoked[i].entrance.host == entrance->host)
                        return true;
        return false;
}

uint64_t raft_member_guest(const struct raft_member *member)
{
        return member->users.guest == 0 && member->guest ? member->id : member->users.guest;
}

struct raft_revoked *raft_configuration_revoke(struct raft_configuration *configuration, const struct raft_member *member)
{
        struct raft_revoked *all = configuration->revoked, *revoked;

        if (configuration->revoked_count == LIMIT_REVOKED)
                memmove(all, all + 1, --configuration->revoked_count * sizeof(*all));
        revoked = &all[configuration->revoked_count++];
        *revoked = (struct raft_revoked){ .key = member->key, .entrance = member->entrance };
        revoked->users = (struct raft_users){ .guest = raft_member_guest(member), .machine = member->users.machine };
        memcpy(revoked->name, member->name, sizeof(revoked->name));
        return revoked;
}

size_t raft_configuration_voters(const struct raft_configuration *configuration)
{
        size_t voters = 0;

        for (size_t i = 0; i < configuration->count; i++)
                voters += configuration->members[i].standing == RAFT_VOTER;
        return voters;
}

bool raft_configuration_votes(const struct raft_configuration *configuration, uint64_t id)
{
        const struct raft_member *member = raft_configuration_find(configuration, id);

        return member && member->standing == RAFT_VOTER;
}

/* --- as bytes --- */

static void put_entrance(struct bytes *bytes, const struct raft_entrance *entrance)
{
        bytes_put_u64(bytes, entrance->invite);
        bytes_put_u64(bytes, entrance->host);
}

static void get_entrance(struct bytes_reader *reader, struct raft_entrance *ret_entrance)
{
        ret_entrance->invite = bytes_get_u64(reader);
        ret_entrance->host = bytes_get_u64(reader);
}

static bool has_users(const struct raft_users *users)
{
        return users->guest != 0 || users->machine != 0 || users->address[0] != 0;
}

static void put_users(struct bytes *bytes, const struct raft_users *users)
{
        bytes_put_u64(bytes, users->guest);
        bytes_put_u32(bytes, users->machine);
        bytes_put_text8(bytes, users->address, strlen(users->address));
}

static void get_users(struct bytes_reader *reader, struct raft_users *ret_users)
{
        size_t size;

        ret_users->guest = bytes_get_u64(reader);
        ret_users->machine = bytes_get_u32(reader);
        size = bytes_get_text8(reader, ret_users->address, sizeof(ret_users->address));
        if (!reader->bad && size != strlen(ret_users->address))
                reader->bad = true;
}

static void put_revoked(struct bytes *bytes, const struct raft_revoked *revoked, unsigned level)
{
        digest_put(bytes, &revoked->key);
        if (level < LEVEL_ENTRANCE)
                return;
        put_entrance(bytes, &revoked->entrance);
        put_users(bytes, &revoked->users);
        bytes_put_text8(bytes, revoked->name, strlen(revoked->name));
}

static void put_member(struct bytes *bytes, const struct raft_member *member, unsigned level)
{
        int flags = (member->preferred ? FLAG_PREFERRED : 0) | (member->witness ? FLAG_WITNESS : 0);

        if (level >= LEVEL_KEYS)
                flags |= (member->guest ? FLAG_GUEST : 0) | (digest_is_null(&member->key) ? 0 : FLAG_KEY);
        if (level >= LEVEL_ENTRANCE)
                flags |= (member->entrance.host != 0 ? FLAG_ENTRANCE : 0) | (has_users(&member->users) ? FLAG_USERS : 0);
        bytes_put_u64(bytes, member->id);
        id128_put(bytes, member->incarnation);
        bytes_put_u8(bytes, (uint8_t)member->standing);
        bytes_put_u8(bytes, (uint8_t)flags);
        bytes_put_text8(bytes, member->name, strlen(member->name));
        if (flags & FLAG_KEY)
                digest_put(bytes, &member->key);
        if (flags & FLAG_ENTRANCE)
                put_entrance(bytes, &member->entrance);
        if (flags & FLAG_USERS)
                put_users(bytes, &member->users);
}

static void put_invite(struct bytes *bytes, const struct raft_invite *invite, unsigned level)
{
        int flags = (invite->witness ? FLAG_WITNESS : 0) | (invite->guest ? FLAG_GUEST : 0) | (invite->by.size > 0 ? FLAG_BY : 0) |
                    (level >= LEVEL_ENTRANCE && invite->node != 0 ? FLAG_NODE : 0) | (*invite->stem ? FLAG_STEM : 0);

        digest_put(bytes, &invite->secret);
        bytes_put_u64(bytes, invite->until_cluster_ms);
        bytes_put_u16(bytes, invite->uses);
        bytes_put_u8(bytes, (uint8_t)flags);
        bytes_put_text8(bytes, invite->name, strlen(invite->name));
        bytes_put_text8(bytes, invite->used_by, strlen(invite->used_by));
        if (invite->by.size > 0)
                principal_put(bytes, &invite->by);
        if (flags & FLAG_NODE)
                bytes_put_u64(bytes, invite->node);
        if (flags & FLAG_STEM)
                bytes_put_text8(bytes, invite->stem, strlen(invite->stem));
}

void raft_configuration_put(struct bytes *bytes, const struct raft_configuration *configuration)
{
        int format = configuration->level < LEVEL_KEYS ? FORMAT_1 : FORMAT_2;

        assert(configuration->count <= LIMIT_MEMBERS);
        bytes_put_u8(bytes, (uint8_t)format);
        bytes_put_u16(bytes, (uint16_t)configuration->level);
        bytes_put_u16(bytes, (uint16_t)configuration->count);
        for (size_t i = 0; i < configuration->count; i++)
                put_member(bytes, &configuration->members[i], configuration->level);
        if (format == FORMAT_1)
                return;
        bytes_put_u8(bytes, (uint8_t)configuration->invite_count);
        for (size_t i = 0; i < configuration->invite_count; i++)
                put_invite(bytes, &configuration->invites[i], configuration->level);
        bytes_put_u8(bytes, (uint8_t)configuration->revoked_count);
        for (size_t i = 0; i < configuration->revoked_count; i++)
                put_revoked(bytes, &configuration->revoked[i], configuration->level);
        bytes_put_text8(bytes, configuration->cause, strlen(configuration->cause));
}

/* previous: the id before, which this one must exceed. */
static bool get_member(struct bytes_reader *reader, unsigned level, uint64_t previous, struct raft_member *member)
{
        int known = FLAG_PREFERRED | FLAG_WITNESS | (level >= LEVEL_KEYS ? FLAG_GUEST | FLAG_KEY : 0) |
                    (level >= LEVEL_ENTRANCE ? FLAG_ENTRANCE | FLAG_USERS : 0);
        uint8_t standing, flags;
        size_t size;

        member->id = bytes_get_u64(reader);
        member->incarnation = id128_get(reader);
        standing = bytes_get_u8(reader);
        flags = bytes_get_u8(reader);
        size = bytes_get_text8(reader, member->name, sizeof(member->name));
        if (flags & FLAG_KEY & known)
                digest_get(reader, &member->key);
        if (flags & FLAG_ENTRANCE & known)
                get_entrance(reader, &member->entrance);
        if (flags & FLAG_USERS & known)
                get_users(reader, &member->users);
        if (reader->bad || member->id <= previous || !node_name_is_valid(member->name, size))
                return false;
        if ((standing != RAFT_LEARNER && standing != RAFT_VOTER) || (flags & ~known) || ((flags & FLAG_GUEST) && (standing == RAFT_VOTER || flags & (FLAG_PREFERRED | FLAG_WITNESS))))
                return false;
        member->standing = (enum raft_standing)standing;
        member->preferred = flags & FLAG_PREFERRED;
        member->witness = flags & FLAG_WITNESS;
        member->guest = flags & FLAG_GUEST;
        return (!(flags & FLAG_KEY) || !digest_is_null(&member->key)) && (!(flags & FLAG_ENTRANCE) || member->entrance.host != 0) &&
               (!(flags & FLAG_USERS) || has_users(&member->users));
}

static bool get_optional_name(struct bytes_reader *reader, char name[LIMIT_NODE_NAME_BYTES + 1])
{
        size_t size = bytes_get_text8(reader, name, LIMIT_NODE_NAME_BYTES + 1);

        return !reader->bad && (size == 0 || node_name_is_valid(name, size));
}

static bool get_invite(struct bytes_reader *reader, unsigned level, struct raft_invite *invite)
{
        int known = FLAG_WITNESS | FLAG_GUEST | FLAG_BY | (level >= LEVEL_ENTRANCE ? FLAG_NODE | FLAG_STEM : 0);
        uint8_t flags;

        digest_get(reader, &invite->secret);
        invite->until_cluster_ms = bytes_get_u64(reader);
        invite->uses = bytes_get_u16(reader);
        flags = bytes_get_u8(reader);
        invite->witness = flags & FLAG_WITNESS;
        invite->guest = flags & FLAG_GUEST;
        if ((flags & ~known) || (invite->witness && invite->guest) || !get_optional_name(reader, invite->name) ||
            !get_optional_name(reader, invite->used_by))
                return false;
        if (flags & FLAG_BY)
                principal_get(reader, false, &invite->by);
        if (flags & FLAG_NODE)
                invite->node = bytes_get_u64(reader);
        if (flags & FLAG_STEM && !node_name_is_valid(invite->stem, bytes_get_text8(reader, invite->stem, sizeof(invite->stem))))
                return false;
        return !reader->bad && (!(flags & FLAG_NODE) || invite->node != 0);
}

static bool get_revoked(struct bytes_reader *reader, unsigned level, struct raft_revoked *revoked)
{
        digest_get(reader, &revoked->key);
        if (level < LEVEL_ENTRANCE)
                return true;
        get_entrance(reader, &revoked->entrance);
        get_users(reader, &revoked->users);
        return get_optional_name(reader, revoked->name);
}

/* What format 2 has after the members. */
static bool get_rest(struct bytes_reader *reader, struct raft_configuration *configuration)
{
        size_t size;

        configuration->invite_count = bytes_get_u8(reader);
        if (configuration->invite_count > LIMIT_INVITES)
                return false;
        for (size_t i = 0; i < configuration->invite_count; i++)
                if (!get_invite(reader, configuration->level, &configuration->invites[i]))
                        return false;
        configuration->revoked_count = bytes_get_u8(reader);
        if (configuration->revoked_count > LIMIT_REVOKED)
                return false;
        for (size_t i = 0; i < configuration->revoked_count; i++)
                if (!get_revoked(reader, configuration->level, &configuration->revoked[i]))
                        return false;
        size = bytes_get_text8(reader, configuration->cause, sizeof(configuration->cause));
        return !reader->bad && size == strlen(configuration->cause) && name_is_clean_utf8(configuration->cause, size);
}

static bool get_members(struct bytes_reader *reader, struct raft_configuration *configuration)
{
        uint64_t previous = 0;
        size_t preferred = 0;

        for (size_t i = 0; i < configuration->count; i++) {
                if (!get_member(reader, configuration->level, previous, &configuration->members[i]))
                        return false;
                previous = configuration->members[i].id;
                preferred += configuration->members[i].preferred;
        }
        return preferred <= 1;
}

struct raft_configuration *raft_configuration_get(uint64_t index, const void *body, size_t size)
{
        struct bytes_reader reader = bytes_reader_of(body, size);
        struct raft_configuration *configuration;
        uint8_t format = bytes_get_u8(&reader);
        unsigned level = bytes_get_u16(&reader);
        size_t count = bytes_get_u16(&reader);

        if (reader.bad || level == 0 || format != (level < LEVEL_KEYS ? FORMAT_1 : FORMAT_2) || count > LIMIT_MEMBERS)
                return NULL;
        configuration = raft_configuration_copy(NULL, count);
        configuration->index = index;
        configuration->level = level;
        configuration->count = count;
        if (get_members(&reader, configuration) && (format == FORMAT_1 || get_rest(&reader, configuration)) && bytes_reader_finished(&reader))
                return configuration;
        free(configuration);
        return NULL;
}
