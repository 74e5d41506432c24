#include "export_script.h"

#include <inttypes.h>
#include <string.h>

#include "dlockctl/tool.h"
#include "report/words.h"

static const char title[] =
        "# Run it as root on a host that has joined the cluster: see SET UP A NEW HOST in dlock-operations(7).\n"
        "# It stops at the first step that fails, and you can repeat it. Then delete it: it may have passwords, and\n"
        "# after the next deploy, it would roll a table back on all hosts.\n"
        "#\n"
        "# It cannot carry these, so give them to the new host first:\n"
        "#   - packages, and the programs that services, checks and jobs call\n"
        "#   - users and groups, with the same numbers if they own files on a shared disk\n"
        "#   - units, their drop-ins, and the lines of /etc/fstab with their mount points\n"
        "#   - configuration, such as /etc/postgresql, that of the mail server, and your settings in /etc/dlock\n"
        "#   - variables in /etc/default and /etc/environment\n"
        "# It also lacks the secret URLs of alarms, your own crontabs and timers, and the work of other hosts.\n"
        "#\n";

/* The status of the failed step becomes that of the script. */
static const char functions[] =
        "\n"
        "begin() {\n"
        "        step=$1\n"
        "        printf '== %s\\n' \"$step\"\n"
        "}\n"
        "\n"
        "stop() {\n"
        "        status=$?\n"
        "        printf 'Stopped at %s. Repair that, and run this script again.\\n' \"$step\" >&2\n"
        "        exit $status\n"
        "}\n"
        "\n"
        "# In another cluster, this host would start a second copy of each service, on the same disk.\n"
        "is_in_cluster() {\n"
        "        dlockctl --json status | grep -qF \"\\\"cluster\\\":\\\"$1\\\"\" && return\n"
        "        echo \"This host gets no answer from the cluster $1, which it must join first.\" >&2\n"
        "        return 1\n"
        "}\n"
        "\n"
        "# The cluster cannot compare values, so it would take the old ones of this script for the newest.\n"
        "has_edition() {\n"
        "        dlockctl --json job needs -- \"$1\" | grep -qF \"\\\"edition\\\":$2,\" && return\n"
        "        printf 'The cluster does not confirm these values of %s. Export again.\\n' \"$1\" >&2\n"
        "        exit 1\n"
        "}\n"
        "\n"
        "set_up() {\n";

/* words_quote() would spell a line break at the end in a way that only bash and zsh know. */
const char *export_script_quote(const char *text)
{
        char *rest = phrase("%s", text);
        char *word = phrase("%s", words_quote(strsep(&rest, "\n")));

        while (rest)
                phrase_add(&word, "'\n'%s", words_quote(strsep(&rest, "\n")));
        return word;
}

/* tool_print() replaces a line break, which would end the comment. */
static void put_comment(FILE *script, const char *text)
{
        (void)fputs("# ", script);
        tool_print(script, text);
        (void)fputc('\n', script);
}

void export_script_put_title(FILE *script, const char *host)
{
        (void)fputs("#!/bin/sh\n", script);
        put_comment(script, phrase("The services, jobs and alarms of %s, from \"dlockctl export\".", host));
        (void)fputs(title, script);
}

void export_script_put_note(FILE *script, const char *note)
{
        put_comment(script, note);
}

static void begin_step(FILE *script, const char *subject)
{
        (void)fprintf(script, "        begin %s\n", export_script_quote(subject));
}

void export_script_begin_steps(FILE *script, const char *cluster)
{
        (void)fputs(functions, script);
        begin_step(script, "the cluster");
        (void)fprintf(script, "        is_in_cluster %s || stop\n\n", export_script_quote(cluster));
}

void export_script_put_edition(FILE *script, const char *job, uint64_t edition)
{
        (void)fprintf(script, "        has_edition %s %" PRIu64 "\n", export_script_quote(job), edition);
}

void export_script_put_step(FILE *script, const char *subject, const char *arguments)
{
        begin_step(script, subject);
        (void)fprintf(script, "        dlockctl %s || stop\n\n", arguments);
}

/* printf is built into the shell, so no other user sees these words in the list of processes. */
void export_script_begin_jobs(FILE *script)
{
        begin_step(script, "the jobs");
        (void)fputs("        printf '%s\\n' \\\n", script);
}

void export_script_put_lines(FILE *script, const char *text)
{
        PHRASE_SCOPE;
        char *rest = phrase("%s", text);

        while (rest && rest[0] != '\0')
                (void)fprintf(script, "                %s \\\n", export_script_quote(strsep(&rest, "\n")));
}

void export_script_end_jobs(FILE *script)
{
        (void)fputs("                | dlockctl job apply - || stop\n\n", script);
}

/* The shell may be reading the script from standard input, so no step gets that. */
void export_script_end_steps(FILE *script)
{
        (void)fputs(
                "        echo 'All steps are done. The comments at the top of the script name what it lacks.'\n"
                "}\n"
                "\n"
                "set_up </dev/null\n",
                script);
}
