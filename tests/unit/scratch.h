/* scratch.h - a directory for the files of one test. */
#pragma once

#include <ftw.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "unit/suite.h"

static char directory[64];

static inline void make_directory(void)
{
        (void)strcpy(directory, "/tmp/dlock-test-XXXXXX");
        ck_assert_ptr_nonnull(mkdtemp(directory));
}

static inline int remove_one(const char *path, const struct stat *status _unused_, int kind _unused_,
                             struct FTW *walk _unused_)
{
        return remove(path);
}

static inline void remove_directory(void)
{
        (void)nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}
