/* relative_paths.c - goes through the words of a command from left to right. Nobody frees a phrase(). */
#include "relative_paths.h"

#include <ctype.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "dlockctl/host/program.h"
#include "dlockctl/syntax/shell.h"
#include "dlockctl/suggest.h"
#include "dlockctl/tool.h"
#include "correction.h"

/* They lack < and >, so that ">log" stays one word. */
#define WORD_SEPARATORS SHELL_BLANKS "|&;()"

enum word_role {
        ROLE_PROGRAM,   /* only wrappers such as "nice -n 5" have come before the word */
        ROLE_ARGUMENT,  /* the program has come before it */
        ROLE_ELSEWHERE, /* the command has changed its directory, so it is not known where a path leads */
};

/* True for "data/list" and "list.txt". False for "list", and for a program in PATH such as "python3.11". */
static bool looks_like_file(const char *word)
{
        return strchr(word, '/') || (strchr(word, '.') && !suggest_is_program(word));
}

/* If the word is a path that the job would not find, returns the directory that the job should change to. Otherwise
 * returns NULL. Most words are no paths at all, so only a file here or a program such as ./backup counts. */
static const char *find_needed_directory(const struct typed_command *typed, const char *word, enum word_role role)
{
        struct stat status;
        char here[PATH_MAX];

        if (word[0] == '/' || strpbrk(word, SHELL_EXPANSIONS "<>"))
                return NULL;
        if (access(phrase("%s/%s", typed->directory, word), F_OK) == 0)
                return NULL;

        const bool is_file_here = stat(word, &status) == 0 && S_ISREG(status.st_mode);
        if (is_file_here && getcwd(here, sizeof(here)) && looks_like_file(word))
                return phrase("%s", here);

        if (role == ROLE_PROGRAM && (text_after(word, "./") || text_after(word, "../")))
                return "DIRECTORY"; /* the user must fill it in */

        return NULL;
}

/* A missing program ends dlockctl. A missing argument gets a warning. */
static void check_relative_path(const struct typed_command *typed, const struct job_command *command, const char *word,
                                enum word_role role)
{
        const char *directory = find_needed_directory(typed, word, role);

        if (!directory)
                return;

        const char *line = phrase("cd %s && %s", words_quote(directory), correction_shell_line(typed, command));
        const char *message = phrase("the job starts in %s, which has no %s; expected: %s", typed->directory, word,
                                     correction_format(typed, words_quote(line)));

        if (role == ROLE_PROGRAM)
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%s", message);
        tool_warn("warning: %s", message);
}

/* Returns true for a wrapper, and for what may be one of its options, numbers or variables. */
static bool may_precede_program(const char *word)
{
        if (word[0] == '-' || isdigit((unsigned char)word[0]) || shell_is_assignment(word))
                return true;

        return TEXT_IS_ONE_OF(basename(word), "bash", "chronic", "env", "exec", "ionice", "nice", "nohup", "sh",
                              "timeout");
}

static bool changes_directory(const char *word)
{
        return strcmp(word, "cd") == 0 || text_after(word, "-C") || text_after(word, "--chdir");
}

/* Checks each word of the text, of which the first has this role. Returns the role of the word after the text. */
static enum word_role check_words(const struct typed_command *typed, const struct job_command *command,
                                  const char *text, enum word_role role)
{
        char *rest = phrase("%s", text);

        while (rest) {
                const char *word = strsep(&rest, WORD_SEPARATORS);

                if (word[0] == '\0')
                        continue;
                if (changes_directory(word))
                        return ROLE_ELSEWHERE;

                check_relative_path(typed, command, word, role);
                if (!may_precede_program(word))
                        role = ROLE_ARGUMENT;
        }

        return role;
}

/* An argument of several words is only a text for its program, unless it is the LINE of "sh -c LINE". */
static bool is_only_text(const struct job_command *command, size_t index)
{
        if (index == 0 || strcmp(job_command_word(command, index - 1), "-c") == 0)
                return false;

        return strpbrk(job_command_word(command, index), SHELL_DELIMITERS) != NULL;
}

void relative_paths_check(const struct typed_command *typed, const struct job_command *command)
{
        enum word_role role = ROLE_PROGRAM;

        /* job_command_word() numbers the words as argv does. */
        for (size_t i = 0; job_command_word(command, i); i++) {
                if (is_only_text(command, i))
                        role = ROLE_ARGUMENT;
                else
                        role = check_words(typed, command, job_command_word(command, i), role);

                if (role == ROLE_ELSEWHERE)
                        return;
        }
}
