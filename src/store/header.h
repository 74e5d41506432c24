/* header.h - offsets in the header of an SQLite file (https://sqlite.org/fileformat2.html, 1.3). Internal to store/. */
#pragma once

#define HEADER_MAGIC "SQLite format 3"
#define HEADER_BYTES 100
#define HEADER_PAGE_BYTES 16
/* Two bytes: 2 and 2 in a node's database, which has a WAL; 1 and 1 in its copies, which have none. */
#define HEADER_VERSIONS 18
#define HEADER_CHANGE_COUNTER 24
#define HEADER_PAGES 28
#define HEADER_APPLICATION_ID 68
#define HEADER_CHANGE_COUNTER_AGAIN 92
