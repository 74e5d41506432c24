/* header.h - the layout of the header of an SQLite file. Internal to store/.
 *
 * Backups read and change a few fields of the header without SQLite. HEADER_MAGIC is the text at its start, and
 * HEADER_BYTES is its size. The other numbers are the offsets of fields, from section 1.3 of
 * https://sqlite.org/fileformat2.html. */
#pragma once

#define HEADER_MAGIC "SQLite format 3"
#define HEADER_BYTES 100
#define HEADER_PAGE_BYTES 16
/* The write version and the read version, one byte each. Both are 2 in a node's database, which has a WAL. Both are 1
 * in its copies, which have none. */
#define HEADER_VERSIONS 18
#define HEADER_CHANGE_COUNTER 24
#define HEADER_PAGES 28
#define HEADER_APPLICATION_ID 68
#define HEADER_CHANGE_COUNTER_AGAIN 92
