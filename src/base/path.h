/* path.h - the path of a file in a directory. */
#pragma once

#include <limits.h>

#include "base/text.h"

/* Gives "DIRECTORY/NAME", which is valid until the end of the enclosing block. The buffer is longer than any valid
 * path, so a path that is too long gets ENAMETOOLONG, and is never cut to the name of another file. */
#define PATH_IN(directory, name) \
        text_add((char[PATH_MAX + NAME_MAX]){ "" }, PATH_MAX + NAME_MAX, "%s/%s", directory, name)
