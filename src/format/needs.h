/* needs.h - the records in which the cluster lists what a service or a job uses on its host.
 *
 * Each host has its own copy of units, disks and variables. A host that lacks one of them would serve empty data, or
 * work on the wrong one. So the cluster keeps their names, and such a host takes no work. There are two kinds of
 * record:
 *
 *   kind   one for           names                                     edition
 *   work   each service      the units that its holder uses            0
 *   work   each job          none                                      that of the newest deploy
 *   host   each job's host   the variables in its file in /etc/default  that of its table's variables there
 *
 * An "edition" is a counter that stands for the values of a table's variables. It tells nothing about them.
 * A record is one line, whose fields are separated by tabs. The names are sorted, with one space between them:
 *
 *   host  web1  3  CACHE DB
 *
 * The line is the same in a request, in the log and in the database. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/codec.h"
#include "base/limits.h"
#include "format/line.h"

/* The edition of a host on which no deploy has changed a value yet. */
constexpr uint64_t NEEDS_FIRST_EDITION = 1;

enum needs_kind : uint8_t { NEEDS_OF_WORK, NEEDS_OF_HOST };

struct needs_record {
        enum needs_kind kind;
        char host[LIMIT_HOST_BYTES + 1]; /* the host that has these names, or that has listed them */
        uint64_t edition;
        char names[LIMIT_NEEDS_NAMES_BYTES + 1];
};

/* A record without names and edition is not stored. So a request with such a record deletes the stored one. */
bool needs_record_is_empty(const struct needs_record *record);

/* Appends the fields, without a newline. */
void needs_record_put(struct bytes *text, const struct needs_record *record);
/* Reads the same fields. If they are not valid, the line becomes bad. */
void needs_record_read(struct line *line, struct needs_record *ret_record);
/* Reads a text that needs_record_put() has written, and that need not end with a zero. False: it is malformed. */
bool needs_record_parse(const uint8_t *text, size_t size, struct needs_record *ret_record);
/* Codes such a text as a field of a message. A reader checks it, and then points into its input. */
void needs_record_code(struct codec codec, const uint8_t **text, size_t *size);

/* --- lists of names --- */

/* Copies the first name, and moves *names behind it. Returns false at the end of the list. */
bool needs_take_name(const char **names, char ret_name[LIMIT_UNIT_BYTES + 1]);
bool needs_has_name(const char *names, const char *name);
/* Finds the first name that is in "wanted", but not in "present". Returns false if there is none. */
bool needs_find_lack(const char *wanted, const char *present, char ret_name[LIMIT_UNIT_BYTES + 1]);
/* Inserts the name at its place, unless it is there. Returns false if it is invalid, or does not fit. */
bool needs_add_name(char names[LIMIT_NEEDS_NAMES_BYTES + 1], const char *name);
void needs_remove_name(char names[LIMIT_NEEDS_NAMES_BYTES + 1], const char *name);
