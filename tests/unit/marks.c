/* marks.c - check writes the place of each assertion that holds to a file, to say where a test was when it crashed.
 * For tests with millions of assertions that takes longer than the test. So only the first places are written. */
#include <stdatomic.h>

#define MARKS_MAX 1000

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

void __wrap__mark_point(const char *file, int line)
{
        static atomic_ulong marks;
        const unsigned long before = marks++;

        if (before < MARKS_MAX)
                __real__mark_point(file, line);
        else if (before == MARKS_MAX)
                __real__mark_point(__FILE__, __LINE__);
}
