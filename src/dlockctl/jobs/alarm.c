/* alarm.c - dlockctl jobs --alarm: one message from one host when jobs are late, and one when all is well again.
 *
 * Every host runs each program P of /etc/dlock/alarm.d as a job:
 *
 *     dlockctl run --once-for WORD dlock/alarm/P -- P
 *
 * WORD is the moment at which the newest late job became late, or "well". All hosts find the same WORD. So the lock
 * chooses the host, the next host stands in if P fails, and the record of this job remembers what was told. */
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/child.h"
#include "base/parse.h"
#include "base/sanitize.h"
#include "base/text.h"
#include "dlockctl/cluster/join.h"
#include "jobs.h"

#define WELL "well"
#define ALARM_USER "dlock-watch"
/* A program that hangs must not keep the other hosts from sending the message. */
#define PROGRAM_TIMEOUT "2m"
/* The most jobs that a message names. */
#define NAMED_MAX 20
#define LINE_SIZE 1024
#define WORDS_MAX 32

/* The message for one program. */
struct news {
        char lock[sizeof("dlock/alarm/") + NAME_MAX];
        char last_word[LIMIT_NOTE_BYTES + 1]; /* of the program's last run; "": it never ran */
        enum job_result last_result;
        uint64_t age_ms;             /* of the cluster, when that run was read */
        size_t late;                 /* number of late jobs */
        struct job named[NAMED_MAX]; /* those that became late last, newest first */
};

struct command_line {
        const char *words[WORDS_MAX];
        size_t count;
};

/* --- what is new --- */

static void add_late(struct news *news, const struct job *job)
{
        size_t place = MIN(news->late, (size_t)NAMED_MAX);

        news->late++;
        for (; place > 0 && news->named[place - 1].late_age_ms < job->late_age_ms; place--)
                if (place < NAMED_MAX)
                        news->named[place] = news->named[place - 1];
        if (place < NAMED_MAX)
                news->named[place] = *job;
}

static void on_job(const struct job *job, void *data)
{
        struct news *news = data;

        if (job->late)
                add_late(news, job);
        if (job->once_for && strcmp(job->name, news->lock) == 0) {
                (void)snprintf(news->last_word, sizeof(news->last_word), "%s", job->note);
                news->last_result = job->runs[0].result;
                news->age_ms = job->age_ms;
        }
}

/* True: the program has a message to send. If its last run has not ended, that may fail, so this host stands by. */
static bool is_due(const struct news *news)
{
        uint64_t told_ms;

        if (!*news->last_word)
                return news->late > 0;
        if (news->last_result != JOB_OK)
                return true;
        if (!parse_u64(news->last_word, &told_ms))
                return news->late > 0;
        /* No alarm has a key from the future. Such a key must not silence all later alarms. */
        return news->late == 0 || news->named[0].late_age_ms > told_ms || told_ms > news->age_ms;
}

/* --- the message --- */

static void describe(const struct job *job, char line[LINE_SIZE])
{
        const struct job_run *last = job->runs, *end = job->runs + job->run_count, *success = last;
        char when[JOBS_WORDS_SIZE], result[JOBS_WORDS_SIZE];

        while (success < end && success->result != JOB_OK)
                success++;
        (void)snprintf(line, LINE_SIZE, "%s: ", job->name);
        if (job->succeeded_wall_ms == 0)
                text_add(line, LINE_SIZE, "no success yet");
        else
                text_add(line, LINE_SIZE, "last success %s", jobs_when(job->succeeded_wall_ms, when));
        if (success < end && *success->host)
                text_add(line, LINE_SIZE, " on %s", success->host);
        if (success == last)
                text_add(line, LINE_SIZE, ". No host has started it since.");
        else
                text_add(line, LINE_SIZE, ". %s %s, %s: %s.", job->succeeded_wall_ms ? "Then" : "Last run",
                         jobs_when(last->since_wall_ms, when), last->host, jobs_result(job, last, result));
        sanitize_text(line);
}

static void write_subject(const struct news *news, char subject[LINE_SIZE])
{
        const struct job *job = &news->named[0];
        char span[JOBS_WORDS_SIZE];

        if (news->late == 0)
                (void)snprintf(subject, LINE_SIZE, "All jobs are well again");
        else if (news->late == 1)
                (void)snprintf(subject, LINE_SIZE, "%s is late: no success for %s", job->name,
                               jobs_span(job->unsuccessful_ms, span));
        else
                (void)snprintf(subject, LINE_SIZE, "%zu jobs are late: %s, %s%s", news->late, job[0].name, job[1].name,
                               news->late > 2 ? " and others" : "");
        sanitize_text(subject);
}

static void write_text(const struct news *news, char *text, size_t size)
{
        char line[LINE_SIZE], name[JOBS_QUOTED_SIZE] = "NAME";

        if (news->late == 0) {
                text_add(text, size, "All jobs are on time again.\nLook: dlockctl jobs");
                return;
        }
        for (size_t i = 0; i < MIN(news->late, (size_t)NAMED_MAX); i++) {
                describe(&news->named[i], line);
                text_add(text, size, "%s\n", line);
        }
        if (news->late > NAMED_MAX)
                text_add(text, size, "%zu more: dlockctl jobs lists all.\n", news->late - NAMED_MAX);
        if (news->late == 1)
                (void)jobs_quote(news->named[0].name, name);
        sanitize_text(name);
        text_add(text, size, "Look: dlockctl jobs %s. Not needed any more: dlockctl reset-period %s", name, name);
}

static void export_message(const struct news *news)
{
        char subject[LINE_SIZE], text[(NAMED_MAX + 4) * LINE_SIZE] = "";

        write_subject(news, subject);
        write_text(news, text, sizeof(text));
        if (setenv("DLOCK_SUBJECT", subject, 1) < 0 || setenv("DLOCK_TEXT", text, 1) < 0)
                abort();
}

/* --- programs --- */

/* Appends words up to their NULL. */
static void add_words(struct command_line *line, const char *const words[])
{
        for (; *words; words++) {
                assert(line->count + 1 < WORDS_MAX);
                line->words[line->count++] = *words;
        }
}

#define ADD(line, ...) add_words(line, (const char *const[]){ __VA_ARGS__, NULL })

static int run_to_end(const struct command_line *line)
{
        return child_wait(child_start(line->words, (int[]){ -1, STDOUT_FILENO, STDERR_FILENO }, 0));
}

/* Adds the words that drop root. A program gets names of jobs, and every user can choose those. */
static void change_user(struct command_line *line)
{
        if (getpwnam(ALARM_USER)) {
                ADD(line, "setpriv", "--reuid=" ALARM_USER, "--regid=" ALARM_USER, "--init-groups", "--inh-caps=-all",
                    "env", "USER=" ALARM_USER, "LOGNAME=" ALARM_USER, "HOME=/var/lib/" ALARM_USER);
                return;
        }
        /* Before systemd-sysusers has run. The message matters more than the name of its sender. */
        ADD(line, "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--inh-caps=-all", "env",
            "USER=nobody", "LOGNAME=nobody", "HOME=/nonexistent");
}

/* Each start checks the program, so a wrong mode shows before the first job is late. */
static bool can_run(const char *path)
{
        struct command_line line = { 0 };
        int r;

        change_user(&line);
        ADD(&line, "test", "-f", path, "-a", "-r", path, "-a", "-x", path);
        r = run_to_end(&line);
        if (r < 0)
                (void)tool_fail(0, "%s cannot be run: %s", line.words[0], strerror(-r));
        else if (r > 0)
                (void)tool_fail(0, "%s is left out: expected a program that " ALARM_USER " may read and run", path);
        return r == 0;
}

static int run_alarm_program(const struct tool *tool, const struct news *news, const char *path)
{
        _cleanup_free_ char *found = realpath("/proc/self/exe", NULL);
        const char *self = found ? found : "/proc/self/exe";
        char word[24] = WELL, timeout[32];
        struct command_line line = { 0 };
        int r;

        (void)snprintf(timeout, sizeof(timeout), "%" PRIu32 "ms",
                       tool->timeout_ms ? tool->timeout_ms : DLOCK_TIMEOUT_DEFAULT);
        if (news->late > 0)
                (void)snprintf(word, sizeof(word), "%" PRIu64, news->named[0].late_age_ms);
        export_message(news);
        ADD(&line, self, "run", "--timeout", timeout);
        if (tool->servers)
                ADD(&line, "--server", tool->servers);
        ADD(&line, "--exact-name", "--once-for", word, news->lock, "--", "timeout", "--kill-after=10", PROGRAM_TIMEOUT);
        change_user(&line);
        /* env would take a path with "=" for a variable. */
        ADD(&line, "sh", "-c", "exec \"$0\"", path);
        r = run_to_end(&line);
        if (r < 0)
                return tool_fail(EXIT_USAGE, "%s cannot be run: %s", self, strerror(-r));
        return r == 0 ? EXIT_YES : tool_fail(EXIT_NO, "%s has not sent its message: status %d", path, r);
}

/* Reads the jobs anew for each program, because the one before may have taken minutes. */
static int serve_program(const struct tool *tool, const char *path, const char *program)
{
        static struct news news;
        int code;

        news = (struct news){ .lock = "dlock/alarm/" };
        text_add(news.lock, sizeof(news.lock), "%s", program);
        code = jobs_read(tool, NULL, true, on_job, &news);
        return code || !is_due(&news) ? code : run_alarm_program(tool, &news, path);
}

/* Leaves out hidden files, and the copies that editors and package tools make. */
static int is_wanted(const struct dirent *entry)
{
        const char *name = entry->d_name;

        return *name != '.' && name[strlen(name) - 1] != '~' && !strstr(name, ".dpkg-") && !strstr(name, ".ucf-");
}

int jobs_alarm(const struct tool *tool)
{
        char directory[PATH_MAX] = "";
        struct dirent **entries;
        int count, served = 0, worst = EXIT_YES;

        if (geteuid() != 0)
                return tool_fail(EXIT_USAGE, "--alarm needs root, who owns the locks below dlock/");
        text_add(directory, sizeof(directory), "%s/alarm.d", join_config_directory());
        count = scandir(directory, &entries, is_wanted, alphasort);
        if (count < 0 && errno == ENOENT)
                return EXIT_YES;
        if (count < 0)
                return tool_fail(EXIT_USAGE, "%s cannot be read: %s", directory, strerror(errno));
        for (int i = 0; i < count; i++) {
                char path[PATH_MAX] = "";

                if (can_run(text_add(path, sizeof(path), "%s/%s", directory, entries[i]->d_name))) {
                        int code = serve_program(tool, path, entries[i]->d_name);

                        worst = MAX(worst, code);
                        served++;
                }
                free(entries[i]);
        }
        free((void *)entries);
        return count > 0 && served == 0 ? EXIT_NO : worst;
}
