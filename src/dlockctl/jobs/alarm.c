/* alarm.c - dlockctl jobs --alarm: one message from one host when jobs are late, and one when all is well again.
 *
 * Every host runs each program P of /etc/dlock/alarm.d as a job:
 *
 *     dlockctl run --once-for WORD dlock/alarm/P -- P
 *
 * WORD is the moment at which the newest late job became late, or "well". All hosts find the same WORD. So the lock
 * chooses the host, the next host stands in if P fails, and the record of this job remembers what was told.
 * If a late job was removed or reset, nothing says that it is well. WORD is then "unwatched" and the WORD before. */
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
#define UNWATCHED "unwatched "
#define ALARM_USER "dlock-watch"
/* A program that hangs must not keep the other hosts from sending the message. */
#define PROGRAM_TIMEOUT "2m"
/* The most jobs that a message names. */
#define NAMED_MAX 20
#define LINE_SIZE 1024
#define WORDS_MAX 32

/* Some jobs, and the newest of them by some age. */
struct job_set {
        size_t count;
        uint64_t ages_ms[NAMED_MAX];
        struct job named[NAMED_MAX];
};

/* The message for one program. */
struct news {
        char lock[sizeof("dlock/alarm/") + NAME_MAX];
        char last_word[LIMIT_NOTE_BYTES + 1]; /* of the program's last run; "": it never ran */
        enum job_result last_result;
        uint64_t age_ms; /* of the cluster, when that run was read */
        struct job_set late;
        struct job_set unwatched; /* their trouble has ended without a success */
};

struct command_line {
        const char *words[WORDS_MAX];
        size_t count;
};

/* --- what is new --- */

static void add_job(struct job_set *set, const struct job *job, uint64_t age_ms)
{
        size_t place = MIN(set->count, (size_t)NAMED_MAX - 1);

        if (++set->count > NAMED_MAX && age_ms <= set->ages_ms[place])
                return;
        for (; place > 0 && set->ages_ms[place - 1] < age_ms; place--) {
                set->ages_ms[place] = set->ages_ms[place - 1];
                set->named[place] = set->named[place - 1];
        }
        set->ages_ms[place] = age_ms;
        set->named[place] = *job;
}

static void on_job(const struct job *job, void *data)
{
        struct news *news = data;

        if (job->late)
                add_job(&news->late, job, job->late_age_ms);
        else if (job->unwatched_age_ms != 0)
                add_job(&news->unwatched, job, job->unwatched_age_ms);
        if (job->once_for && job->run_count > 0 && strcmp(job->name, news->lock) == 0) {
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
                return news->late.count > 0;
        if (news->last_result != JOB_OK)
                return true;
        if (!parse_u64(news->last_word, &told_ms))
                return news->late.count > 0;
        /* No alarm has a key from the future. Such a key must not silence all later alarms. */
        return news->late.count == 0 || news->late.ages_ms[0] > told_ms || told_ms > news->age_ms;
}

/* The key of the last alarm, if people have not yet been told of its end; else UINT64_MAX. */
static uint64_t find_open_alarm(const struct news *news)
{
        const char *word = news->last_word;
        uint64_t told_ms;

        if (news->last_result != JOB_OK && strncmp(word, UNWATCHED, strlen(UNWATCHED)) == 0)
                word += strlen(UNWATCHED);
        return parse_u64(word, &told_ms) ? told_ms : UINT64_MAX;
}

/* The number of jobs that were removed or reset since that alarm. */
static size_t count_unwatched(const struct news *news)
{
        size_t count = 0;

        while (count < MIN(news->unwatched.count, (size_t)NAMED_MAX) &&
               news->unwatched.ages_ms[count] >= find_open_alarm(news))
                count++;
        return count;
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
        if (success != last)
                text_add(line, LINE_SIZE, ". %s %s, %s: %s", job->succeeded_wall_ms ? "Then" : "Last run",
                         jobs_when(last->since_wall_ms, when), last->host, jobs_result(job, last, result));
        if (job->trouble == JOB_MISSED)
                text_add(line, LINE_SIZE, ". No run for %s", jobs_missed(job, when));
        else if (success == last && job->run_count > 0)
                text_add(line, LINE_SIZE, ". No host has started it since");
        text_add(line, LINE_SIZE, ".");
        sanitize_text(line);
}

static void describe_unwatched(const struct job *job, char line[LINE_SIZE])
{
        (void)snprintf(line, LINE_SIZE, "%s %s", job->name,
                       job->late_age_ms == 0 ? "is no longer watched" : "is watched anew, and has had no success yet");
        sanitize_text(line);
}

static void write_subject(const struct news *news, char subject[LINE_SIZE])
{
        const struct job *job = news->late.named;
        size_t late = news->late.count, unwatched = count_unwatched(news);
        char trouble[JOBS_TROUBLE_SIZE];

        if (late > 1)
                (void)snprintf(subject, LINE_SIZE, "%zu jobs are late: %s, %s%s", late, job[0].name, job[1].name,
                               late > 2 ? " and others" : "");
        else if (late == 1)
                (void)snprintf(subject, LINE_SIZE, "%s %s", job->name, jobs_trouble(job, trouble));
        else if (unwatched > 1)
                (void)snprintf(subject, LINE_SIZE, "%zu jobs are no longer watched", unwatched);
        else if (unwatched == 1)
                describe_unwatched(news->unwatched.named, subject);
        else
                (void)snprintf(subject, LINE_SIZE, "All jobs are well again");
        sanitize_text(subject);
}

static void write_advice(const struct job_set *late, char *text, size_t size)
{
        char name[JOBS_QUOTED_SIZE] = "NAME", command[JOBS_COMMAND_SIZE];
        bool can_stop = false, can_run = false;

        for (const struct job *job = late->named; job < late->named + MIN(late->count, (size_t)NAMED_MAX); job++) {
                can_stop = can_stop || job->trouble == JOB_HANGS;
                can_run = can_run || (*job->schedule && !job->due.is_running);
        }
        if (late->count == 1)
                (void)jobs_quote(late->named->name, name);
        sanitize_text(name);
        if (can_stop)
                text_add(text, size, "Stop it: %s\n", jobs_break_command(name, command));
        if (can_run)
                text_add(text, size, "Run it now: dlockctl job run %s\n", name);
        text_add(text, size, "Look: dlockctl jobs %s. Not needed any more: dlockctl job remove %s", name, name);
}

static void write_text(const struct news *news, char *text, size_t size)
{
        size_t unwatched = count_unwatched(news);
        char line[LINE_SIZE];

        for (size_t i = 0; i < MIN(news->late.count, (size_t)NAMED_MAX); i++) {
                describe(&news->late.named[i], line);
                text_add(text, size, "%s\n", line);
        }
        if (news->late.count > NAMED_MAX)
                text_add(text, size, "%zu more: dlockctl jobs lists all.\n", news->late.count - NAMED_MAX);
        for (size_t i = 0; i < unwatched; i++) {
                describe_unwatched(&news->unwatched.named[i], line);
                text_add(text, size, "%s.\n", line);
        }
        if (news->late.count > 0)
                write_advice(&news->late, text, size);
        else
                text_add(text, size, "%s\nLook: dlockctl jobs",
                         unwatched > 0 ? "No other job is late." : "All jobs are on time again.");
}

static void export_message(const struct news *news)
{
        char subject[LINE_SIZE], text[(2 * NAMED_MAX + 8) * LINE_SIZE] = "";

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
        char word[48] = WELL, timeout[32];
        struct command_line line = { 0 };
        int r;

        (void)snprintf(timeout, sizeof(timeout), "%" PRIu32 "ms",
                       tool->timeout_ms ? tool->timeout_ms : DLOCK_TIMEOUT_DEFAULT);
        if (news->late.count > 0)
                (void)snprintf(word, sizeof(word), "%" PRIu64, news->late.ages_ms[0]);
        else if (count_unwatched(news) > 0)
                (void)snprintf(word, sizeof(word), UNWATCHED "%" PRIu64, find_open_alarm(news));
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
