/* checksum.c - writes and checks the last line of a backup. checksum.h shows that line. */
#include "store/checksum.h"

#include <errno.h>
#include <inttypes.h>
#include <sha2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "store/header.h"

/* The offset of the digest in the checksum line, and the length of the whole line. SHA256_DIGEST_STRING_LENGTH includes
 * a byte for a NUL, which here counts the newline. */
#define DIGEST_AT (sizeof("dlock backup 12345678 sha256 ") - 1)
#define LINE_BYTES (DIGEST_AT + SHA256_DIGEST_STRING_LENGTH)

/* What the header and the size of a file say about it. */
struct layout {
        uint8_t header[HEADER_BYTES];
        off_t pages_bytes; /* the size of the database without the checksum line */
        bool has_checksum;
};

/* Reads a big-endian number of "size" bytes from the header. */
static uint32_t number_at(const uint8_t header[HEADER_BYTES], size_t offset, size_t size)
{
        uint32_t number = 0;

        for (size_t i = 0; i < size; i++)
                number = number << 8 | header[offset + i];
        return number;
}

static int read_at(int fd, void *data, size_t size, off_t offset)
{
        ssize_t n = pread(fd, data, size, offset);

        if (n < 0)
                return -errno;
        return (size_t)n == size ? 0 : -EIO;
}

static int hash_pages(int fd, off_t pages_bytes, char ret_digest[SHA256_DIGEST_STRING_LENGTH])
{
        uint8_t data[16384];
        SHA2_CTX context;

        SHA256Init(&context);
        for (off_t at = 0; at < pages_bytes; at += (off_t)sizeof(data)) {
                const size_t piece = (size_t)MIN(pages_bytes - at, (off_t)sizeof(data));
                const int r = read_at(fd, data, piece, at);

                if (r != 0)
                        return r;
                SHA256Update(&context, data, piece);
        }
        (void)SHA256End(&context, ret_digest);
        return 0;
}

/* Computes the checksum line for the file as it is now. */
static int make_line(int fd, off_t pages_bytes, char line[LINE_BYTES + 1])
{
        char digest[SHA256_DIGEST_STRING_LENGTH];
        uint8_t header[HEADER_BYTES];
        int r = hash_pages(fd, pages_bytes, digest);

        if (r != 0)
                return r;
        r = read_at(fd, header, sizeof(header), 0);
        if (r != 0)
                return r;
        (void)snprintf(line, LINE_BYTES + 1, "dlock backup %08" PRIx32 " sha256 %s\n",
                       number_at(header, HEADER_CHANGE_COUNTER, 4), digest);
        return 0;
}

int checksum_append(int fd)
{
        const off_t size = lseek(fd, 0, SEEK_END);
        char line[LINE_BYTES + 1];

        if (size < 0)
                return -errno;
        const int r = make_line(fd, size, line);
        if (r < 0)
                return r;
        errno = ENOSPC; /* a short write sets no errno, and means that the disk is full */
        return pwrite(fd, line, LINE_BYTES, size) == (ssize_t)LINE_BYTES ? 0 : -errno;
}

/* Returns true if the checksum is wrong because somebody changed the backup with SQLite. The parameter "found" is the
 * line that the file has. The parameter "wanted" is the line that was computed from the file as it is now. */
static bool was_edited(const uint8_t header[HEADER_BYTES], const char *found, const char *wanted)
{
        /* SQLite raises both copies of the change counter. Random damage would not give both the same value. */
        if (number_at(header, HEADER_CHANGE_COUNTER, 4) != number_at(header, HEADER_CHANGE_COUNTER_AGAIN, 4))
                return false;
        if (strncmp(found, "dlock backup ", strlen("dlock backup ")) != 0)
                return false;
        /* The counter must have risen, as from 00000009 to 0000000a. memcmp orders eight hex digits like numbers. */
        if (memcmp(found, wanted, DIGEST_AT) >= 0)
                return false;
        /* With equal digests, only the line itself would be damaged. */
        return memcmp(found + DIGEST_AT, wanted + DIGEST_AT, LINE_BYTES - DIGEST_AT) != 0;
}

/* The errors are those of checksum_look. *layout must be zeroed, because the file may be shorter than a header. */
static int read_layout(int fd, struct layout *layout)
{
        uint8_t *header = layout->header;
        struct stat status;

        if (fstat(fd, &status) < 0 || pread(fd, header, HEADER_BYTES, 0) < 0)
                return -errno;
        if (memcmp(header, HEADER_MAGIC, sizeof(HEADER_MAGIC)) != 0)
                return -EMEDIUMTYPE;
        if (number_at(header, HEADER_APPLICATION_ID, 4) != STORE_BACKUP_APPLICATION_ID)
                return -ENOMSG;

        layout->pages_bytes = (off_t)number_at(header, HEADER_PAGES, 4) * number_at(header, HEADER_PAGE_BYTES, 2);
        if (layout->pages_bytes < HEADER_BYTES)
                return -EBADMSG;

        const off_t extra_bytes = status.st_size - layout->pages_bytes;
        if (extra_bytes != 0 && extra_bytes != (off_t)LINE_BYTES)
                return -EBADMSG;
        layout->has_checksum = extra_bytes != 0;
        return 0;
}

int checksum_look(int fd)
{
        struct layout layout = {};

        return read_layout(fd, &layout);
}

int checksum_take(int fd, enum store_checksum *ret_checksum)
{
        char found[LINE_BYTES], wanted[LINE_BYTES + 1];
        struct layout layout = {};
        int r = read_layout(fd, &layout);

        *ret_checksum = STORE_CHECKSUM_NONE;
        if (r < 0 || !layout.has_checksum)
                return r;
        r = read_at(fd, found, sizeof(found), layout.pages_bytes);
        if (r == 0)
                r = make_line(fd, layout.pages_bytes, wanted);
        if (r < 0)
                return r;
        if (memcmp(found, wanted, LINE_BYTES) == 0)
                *ret_checksum = STORE_CHECKSUM_RIGHT;
        else if (was_edited(layout.header, found, wanted))
                *ret_checksum = STORE_CHECKSUM_EDITED;
        else
                return -EBADMSG;
        return ftruncate(fd, layout.pages_bytes) < 0 ? -errno : 0;
}
