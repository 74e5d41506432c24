/* Each line of abbreviations.txt has a command, an option, and the shortest form that a release accepted. */
#include <string.h>

#include "dlockctl/options.h"
#include "unit/suite.h"

TEST(each_released_abbreviation_still_means_its_option)
{
        FILE *file = fopen("tests/formats/names/abbreviations.txt", "re");
        char command[32], name[32], shortest[32], typed[32];
        int count = 0, faults = 0;

        ck_assert_ptr_nonnull(file);
        for (; fscanf(file, "%31s %31s %31s", command, name, shortest) == 3; count++)
                for (size_t size = strlen(shortest); size <= strlen(name); size++) {
                        const struct command_option *option;

                        (void)snprintf(typed, sizeof(typed), "%.*s", (int)size, name);
                        option = options_find(command_find(command), typed);
                        if (!option || strcmp(option->value.name, name) != 0)
                                faults += fprintf(stderr, "%s --%s no longer means --%s\n", command, typed, name) > 0;
                }
        ck_assert(fclose(file) == 0 && count > 300);
        ck_assert_msg(faults == 0, "a new option needs .since in its row");
}
