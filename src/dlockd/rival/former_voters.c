/* former_voters.c - writes and reads the file "former-voters". */
#include "dlockd/rival/former_voters.h"

#include <stdio.h>
#include <string.h>

#include "base/os/file.h"
#include "base/path.h"

#define FILE_NAME "former-voters"

void rival_load_voters(const char *directory, struct id128 cluster, struct former_voters *ret_former)
{
        const char *path = PATH_IN(directory, FILE_NAME);
        const bool has_keys = file_read(path, ret_former, sizeof(*ret_former));
        /* A file of version 1.5.0 ends before the keys, so only a shorter read succeeds. */
        const bool has_addresses = has_keys || file_read(path, ret_former, offsetof(struct former_voters, keys));

        if (!has_keys)
                memset(ret_former->keys, 0, sizeof(ret_former->keys));
        if (!has_addresses || !id128_equal(ret_former->new_cluster, cluster))
                *ret_former = (struct former_voters){};
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                ret_former->addresses[i][LIMIT_ADDRESS_BYTES] = 0;
}

/* Adds the address to the list, unless it is there already or the list is full. Adding "" changes nothing. */
static void add_voter(struct former_voters *former, const char *address, struct digest key)
{
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++) {
                if (strcmp(former->addresses[i], address) == 0)
                        return;
                if (former->addresses[i][0] == '\0') {
                        former->keys[i] = key;
                        (void)snprintf(former->addresses[i], sizeof(former->addresses[i]), "%s", address);
                        return;
                }
        }
}

/* The old cluster may itself come from an earlier rescue. The voters that were lost before the earlier rescue can still
 * come back. So their addresses are kept too. */
int rival_save_voters(const char *directory, struct replica *old, uint64_t own, struct id128 new_cluster)
{
        const struct raft_configuration *members = raft_configuration(replica_raft(old));
        struct former_voters former = { .new_cluster = new_cluster }, earlier;
        bool is_recovery = own != 0; /* only recovered nodes can be twins (rescued.h), so a restore needs no keys */

        for (const struct raft_member *member = members->members; member < members->members + members->count; member++)
                if (member->standing == RAFT_VOTER && member->id != own)
                        add_voter(&former, replica_address(old, member->id) ?: "",
                                  is_recovery ? member->key : (struct digest){});
        rival_load_voters(directory, replica_cluster(old), &earlier);
        for (size_t i = 0; i < FORMER_VOTERS_MAX; i++)
                add_voter(&former, earlier.addresses[i], (struct digest){});
        return *former.addresses[0] ? file_replace(directory, FILE_NAME, &former, sizeof(former), 0600) : 0;
}
