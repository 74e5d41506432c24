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

/* Computes the checksum line for the first size bytes of the file. */
static int make_line(int fd, off_t size, char line[LINE_BYTES + 1])
{
        char digest[SHA256_DIGEST_STRING_LENGTH];
        uint8_t data[16384];
        SHA2_CTX context;
        int r = 0;

        SHA256Init(&context);
        for (off_t at = 0; r == 0 && at < size; at += (off_t)sizeof(data)) {
                size_t piece = (size_t)MIN(size - at, (off_t)sizeof(data));

                r = read_at(fd, data, piece, at);
                SHA256Update(&context, data, r == 0 ? piece : 0);
        }
        if (r == 0)
                r = read_at(fd, data, HEADER_BYTES, 0);
        if (r == 0)
                (void)snprintf(line, LINE_BYTES + 1, "dlock backup %08" PRIx32 " sha256 %s\n",
                               number_at(data, HEADER_CHANGE_COUNTER, 4), SHA256End(&context, digest));
        return r;
}

int checksum_append(int fd)
{
        off_t size = lseek(fd, 0, SEEK_END);
        char line[LINE_BYTES + 1];
        int r = size < 0 ? -errno : make_line(fd, size, line);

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
        uint32_t counter = number_at(header, HEADER_CHANGE_COUNTER, 4);
        /* Both lines have the counter as eight hex digits, so memcmp orders them like numbers. */
        bool has_counter_risen =
                strncmp(found, "dlock backup ", strlen("dlock backup ")) == 0 && memcmp(found, wanted, DIGEST_AT) < 0;
        /* With equal digests, only the line itself would be damaged. */
        bool has_other_digest = memcmp(found + DIGEST_AT, wanted + DIGEST_AT, LINE_BYTES - DIGEST_AT) != 0;

        return counter == number_at(header, HEADER_CHANGE_COUNTER_AGAIN, 4) && has_counter_risen && has_other_digest;
}

/* Reads and checks the header. *ret_size gets the total size of the database's pages. The errors are those of
 * checksum_look. */
static int read_header(int fd, uint8_t header[HEADER_BYTES], off_t *ret_size, bool *ret_has_checksum)
{
        struct stat status;

        if (fstat(fd, &status) < 0 || pread(fd, header, HEADER_BYTES, 0) < 0)
                return -errno;
        if (memcmp(header, HEADER_MAGIC, sizeof(HEADER_MAGIC)) != 0)
                return -EMEDIUMTYPE;
        if (number_at(header, HEADER_APPLICATION_ID, 4) != STORE_BACKUP_APPLICATION_ID)
                return -ENOMSG;
        *ret_size = (off_t)number_at(header, HEADER_PAGES, 4) * number_at(header, HEADER_PAGE_BYTES, 2);
        if (*ret_size < HEADER_BYTES ||
            (status.st_size != *ret_size && status.st_size != *ret_size + (off_t)LINE_BYTES))
                return -EBADMSG;
        *ret_has_checksum = status.st_size != *ret_size;
        return 0;
}

int checksum_look(int fd)
{
        return read_header(fd, (uint8_t[HEADER_BYTES]){ 0 }, &(off_t){ 0 }, &(bool){ false });
}

int checksum_take(int fd, enum store_checksum *ret_checksum)
{
        char found[LINE_BYTES], wanted[LINE_BYTES + 1];
        uint8_t header[HEADER_BYTES] = { 0 };
        off_t size = 0;
        bool has_checksum = false;
        int r = read_header(fd, header, &size, &has_checksum);

        *ret_checksum = STORE_CHECKSUM_NONE;
        if (r < 0 || !has_checksum)
                return r;
        r = read_at(fd, found, sizeof(found), size);
        if (r == 0)
                r = make_line(fd, size, wanted);
        if (r < 0)
                return r;
        if (memcmp(found, wanted, LINE_BYTES) == 0)
                *ret_checksum = STORE_CHECKSUM_RIGHT;
        else if (was_edited(header, found, wanted))
                *ret_checksum = STORE_CHECKSUM_EDITED;
        else
                return -EBADMSG;
        return ftruncate(fd, size) < 0 ? -errno : 0;
}
