#include "need.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/phrase.h"
#include "base/sanitize.h"
#include "dlock.h"

bool need_is_of_person(void)
{
        return access(NEED_FILE_OF_PERSON, F_OK) == 0;
}

bool need_exists(void)
{
        return access(NEED_FILE_OF_PACKAGES, F_OK) == 0 || need_is_of_person();
}

uint64_t need_find_time(void)
{
        struct stat status;

        if (need_is_of_person() || stat(NEED_FILE_OF_PACKAGES, &status) < 0)
                return UINT64_MAX;
        return (uint64_t)status.st_mtime;
}

/* sudo tells who has typed the command. */
bool need_add_of_person(void)
{
        _cleanup_close_ int fd = open(NEED_FILE_OF_PERSON, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

        if (fd < 0)
                return false;
        /* A full /run must not prevent the reboot, so the name may be missing. */
        (void)dprintf(fd, "%.32s\n", getenv("SUDO_USER") ?: "root");
        return true;
}

static char *describe_person(void)
{
        _cleanup_fclose_ FILE *file = fopen(NEED_FILE_OF_PERSON, "re");
        char name[33];

        if (!file || fscanf(file, "%32s", name) != 1)
                return phrase("reboot for \"dlock-reboot now\"");
        return phrase("reboot for \"dlock-reboot now\" by %s", name);
}

static char *describe_packages(void)
{
        _cleanup_fclose_ FILE *file = fopen(NEED_FILE_OF_PACKAGES ".pkgs", "re");
        char *names = "", name[128];

        while (file && fscanf(file, "%127s", name) == 1) {
                const bool is_repeated = strstr(phrase(", %s,", names), phrase(" %s,", name));

                if (!is_repeated && strlen("reboot for , ") + strlen(names) + strlen(name) <= DLOCK_NOTE_MAX)
                        phrase_join(&names, ", ", name);
        }
        return phrase("reboot for %s", names[0] != '\0' ? names : NEED_FILE_OF_PACKAGES);
}

const char *need_describe(void)
{
        char *note = need_is_of_person() ? describe_person() : describe_packages();

        sanitize_text(note);
        return note;
}
