/* header.h - the layout of the header of an SQLite file. Internal to store/.
 *
 * The code for backups reads and changes a few fields of the header without SQLite. The header has HEADER_BYTES bytes,
 * and begins with the text HEADER_MAGIC. All other constants here are the byte offsets of fields, from section 1.3 of
 * https://sqlite.org/fileformat2.html. */
#pragma once

#define HEADER_MAGIC "SQLite format 3"
#define HEADER_BYTES 100
/* The offset of the field that has the size of a page. */
#define HEADER_PAGE_BYTES 16
/* The write version and the read version, one byte each. Both are 2 in a node's database, which has a WAL. Both are 1
 * in a backup, which has no WAL. */
#define HEADER_VERSIONS 18
/* SQLite raises this counter whenever it changes a database that has no WAL. */
#define HEADER_CHANGE_COUNTER 24
/* The offset of the field that has the number of pages in the database. */
#define HEADER_PAGES 28
/* A backup has STORE_BACKUP_APPLICATION_ID here, which tells it from a node's database. */
#define HEADER_APPLICATION_ID 68
/* SQLite calls this field "version-valid-for". Each write sets it to the change counter. */
#define HEADER_CHANGE_COUNTER_AGAIN 92
