#include "need.h"

#include <stdio.h>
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

const char *need_describe(void)
{
        _cleanup_fclose_ FILE *file = fopen(NEED_FILE_OF_PACKAGES ".pkgs", "re");
        char *note = phrase("reboot"), name[128];

        while (file && fscanf(file, "%127s", name) == 1)
                if (!strstr(note, name) && strlen(note) + strlen(name) + strlen(" for ") <= DLOCK_NOTE_MAX)
                        phrase_add(&note, "%s%s", strchr(note, ' ') ? ", " : " for ", name);
        sanitize_text(note);
        return note;
}
