/* own_holds.c - each caller has a file of records, which is named after its process and is deleted after its end. */
#include "own_holds.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/id128.h"
#include "base/os/file.h"
#include "base/os/tree_process.h"
#include "base/text.h"

#define CALLERS_MAX 32
/* A full file becomes NAME.old, so a script that runs for years keeps its last 2,048 requests at least. */
#define FILE_BYTES_MAX 65536
#define OLD ".old"
/* Whether a process of another host or container still runs is not known here, so its file goes by its age. */
#define FOREIGN_FILE_SECONDS (30 * 24 * 3600)

/* No hold has these tokens. A request is written as REQUEST plus the pid that it names. */
#define REFUSAL 0
#define REQUEST (UINT64_MAX - UINT32_MAX)

struct record {
        uint64_t key;   /* stands for the cluster, the client and the lock */
        uint64_t token; /* of a grant; or REFUSAL; or REQUEST + pid */
};

struct caller {
        struct tree_process process;
        const char *invocation; /* if the process is systemd: the start of the unit that it has run us for; or "" */
};

struct callers {
        struct caller items[CALLERS_MAX]; /* this process is the first */
        size_t count;
};

/* --- the callers --- */

/* Only job control makes a shell ignore these signals. The commands in its $(...) inherit that, but lead no group. */
static bool is_interactive_shell(const struct tree_process *process)
{
        return process->pid == process->group && tree_ignores(process, SIGTSTP) && tree_ignores(process, SIGTTOU);
}

/* These programs give their command a new session, although it is a part of the calling script. */
static bool changes_user(const struct tree_process *process)
{
        return TEXT_IS_ONE_OF(process->name, "sudo", "su", "runuser");
}

static bool is_command_of_unit(const struct tree_process *process)
{
        const char *pid = getenv("SYSTEMD_EXEC_PID");

        return pid && getenv("INVOCATION_ID") && strcmp(pid, phrase("%d", process->pid)) == 0;
}

static struct callers find_callers(void)
{
        struct callers callers = { .count = 0 };
        struct tree_process process, parent;

        if (!tree_get_process(getpid(), &process))
                return callers;
        /* One place stays free for systemd. */
        while (callers.count < CALLERS_MAX - 1) {
                callers.items[callers.count++] = (struct caller){ .process = process, .invocation = "" };
                if (!tree_get_process(process.parent, &parent))
                        parent = (struct tree_process){ .pid = process.parent, .session = -1 }; /* with hidepid */
                if (is_command_of_unit(&process)) {
                        callers.items[callers.count++] = (struct caller){ parent, getenv("INVOCATION_ID") };
                        break;
                }
                if (is_interactive_shell(&parent) || (parent.session != process.session && !changes_user(&parent)))
                        break;
                process = parent;
        }
        return callers;
}

static bool is_caller(const struct callers *callers, pid_t pid)
{
        for (size_t i = 0; i < callers->count; i++)
                if (callers->items[i].process.pid == pid)
                        return true;
        return false;
}

/* --- the files --- */

static bool is_own_directory(const char *path)
{
        struct stat status;

        return lstat(path, &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == geteuid();
}

static bool has_state_in_home(const char *home)
{
        return home && home[0] == '/' && is_own_directory(phrase("%s/.local/state/dlock/.", home));
}

/* The files lie beside the client id. A user such as www-data has no place for that. */
static const char *choose_directory(void)
{
        const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

        if (state && state[0] == '/' && is_own_directory(phrase("%s/dlock/.", state)))
                return phrase("%s/dlock/scripts", state);
        if (has_state_in_home(home))
                return phrase("%s/.local/state/dlock/scripts", home);

        /* Without HOME, as after "env -i", the library still finds the same client id. */
        const struct passwd *user = getpwuid(geteuid());

        if (user && has_state_in_home(user->pw_dir))
                return phrase("%s/.local/state/dlock/scripts", user->pw_dir);
        return phrase("/tmp/dlock-scripts-%u", geteuid());
}

/* A pid means something only in one boot and one namespace, and several hosts may share a home directory. */
static const char *make_prefix(void)
{
        char boot[ID128_TEXT_BYTES] = "";
        struct stat namespace = { .st_ino = 0 };

        (void)file_read("/proc/sys/kernel/random/boot_id", boot, sizeof(boot) - 1);
        (void)stat("/proc/self/ns/pid", &namespace);
        return phrase("%s.%ju.", boot, (uintmax_t)namespace.st_ino);
}

static const char *make_path(const char *directory, const struct tree_process *process)
{
        return phrase("%s/%s%d.%" PRIu64, directory, make_prefix(), process->pid, process->started);
}

/* Returns false if the file is of another host, boot or container. */
static bool parse_file_name(const char *name, const char *prefix, struct tree_process *ret_process)
{
        const char *numbers = text_after(name, prefix);
        char *rest;

        if (!numbers)
                return false;
        *ret_process = (struct tree_process){ .pid = (pid_t)strtol(numbers, &rest, 10) };
        ret_process->started = strtoull(rest + strspn(rest, "."), NULL, 10);
        ret_process->hidden = ret_process->started == 0;
        return true;
}

static bool is_file_obsolete(DIR *directory, const char *name, const char *prefix)
{
        struct tree_process process;
        struct stat status;

        if (parse_file_name(name, prefix, &process))
                return !tree_refresh(&process);
        return fstatat(dirfd(directory), name, &status, 0) == 0 && status.st_mtime + FOREIGN_FILE_SECONDS < time(NULL);
}

static void delete_obsolete_files(const char *path)
{
        const char *prefix = make_prefix();
        DIR *directory = opendir(path);

        if (!directory)
                return;
        for (const struct dirent *file; (file = readdir(directory));)
                if (file->d_name[0] != '.' && is_file_obsolete(directory, file->d_name, prefix))
                        (void)unlinkat(dirfd(directory), file->d_name, 0);
        (void)closedir(directory);
}

/* --- the records --- */

/* The upper half of a key leaves out the cluster, which is known only after the user's first request to it. */
static uint64_t make_key(const struct tool *tool, const char *lock, const char *invocation)
{
        char cluster[ID128_TEXT_BYTES];
        const bool is_pinned = dlock_get_cluster(tool->dlock, cluster, sizeof(cluster)) >= 0;
        const char *where = is_pinned ? cluster : tool->servers;
        const char *text = phrase("%s\n%s\n%s", dlock_get_client(tool->dlock) ?: "", invocation, lock);

        return (uint64_t)hash_text(1, text) << 32 | hash_text(2, phrase("%s\n%s", where ?: "", text));
}

static bool is_same_but_for_cluster(uint64_t key, uint64_t other)
{
        return key >> 32 == other >> 32;
}

/* Several commands of a script may write at once. One short write to the end of a file needs no lock. */
static void append_record(const char *path, struct record record)
{
        _cleanup_close_ int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

        if (fd >= 0 && file_write(fd, &record, sizeof(record)) == 0 && lseek(fd, 0, SEEK_CUR) == FILE_BYTES_MAX)
                (void)rename(path, phrase("%s" OLD, path));
}

static void remember(const struct tool *tool, const char *lock, uint64_t token)
{
        const struct callers callers = find_callers();
        const char *directory = choose_directory();

        /* The first caller is this process, which ends now. */
        if (callers.count < 2)
                return;
        (void)mkdir(directory, 0700);
        if (!is_own_directory(directory))
                return;
        if (token >= REQUEST)
                delete_obsolete_files(directory);
        for (size_t i = 1; i < callers.count; i++) {
                const struct caller *caller = &callers.items[i];
                const struct record record = { .key = make_key(tool, lock, caller->invocation), .token = token };

                append_record(make_path(directory, &caller->process), record);
        }
}

void own_holds_remember_request(const struct tool *tool, const char *lock, uint32_t pid)
{
        /* The record needs the client id, which the library would load only with the request. */
        if (!tool->client && !dlock_get_client(tool->dlock))
                (void)dlock_set_client(tool->dlock, NULL);
        remember(tool, lock, REQUEST + pid);
}

void own_holds_remember_answer(const struct tool *tool, const char *lock, const struct dlock_answer *answer)
{
        if (answer->outcome != DLOCK_UNKNOWN)
                remember(tool, lock, answer->outcome == DLOCK_YES ? answer->token : REFUSAL);
}

/* The hold in question. */
struct hold {
        uint64_t key, token;
        uint32_t pid; /* that its request has named; or OWN_HOLDS_PID_UNKNOWN */
};

/* Sums up the records that one process has for a lock, and compares them with one hold. */
struct summary {
        bool has_asked, got_this_hold, got_other_hold;
        unsigned unanswered; /* the requests since its last grant that may have been granted unseen */
        unsigned open;       /* all requests without an answer, to any cluster; several may run at once */
        bool awaits_pid;     /* one of those may have named the pid of the hold */
};

/* An answer does not tell to which request it belongs, so a pid counts until all requests have their answers. */
static void count_open_requests(struct summary *summary, struct record record, uint32_t pid)
{
        if (record.token >= REQUEST)
                summary->open++;
        else if (summary->open > 0)
                summary->open--;

        if (summary->open == 0)
                summary->awaits_pid = false;
        else if (pid != OWN_HOLDS_PID_UNKNOWN && record.token == REQUEST + pid)
                summary->awaits_pid = true;
}

static void add_to_summary(struct summary *summary, struct record record, struct hold hold)
{
        if (is_same_but_for_cluster(record.key, hold.key))
                count_open_requests(summary, record, hold.pid);
        if (record.key != hold.key)
                return;
        summary->has_asked = true;
        if (record.token >= REQUEST) {
                summary->unanswered++;
        } else if (record.token == REFUSAL) {
                if (summary->unanswered > 0)
                        summary->unanswered--;
        } else {
                summary->unanswered = 0;
                if (record.token == hold.token)
                        summary->got_this_hold = true;
                else
                        summary->got_other_hold = true;
        }
}

static void read_records(const char *path, struct hold hold, struct summary *summary)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        struct record record;

        while (file && fread(&record, sizeof(record), 1, file) == 1)
                add_to_summary(summary, record, hold);
}

static struct summary summarize(const char *directory, const struct tree_process *process, struct hold hold)
{
        const char *path = make_path(directory, process);
        struct summary summary = { .has_asked = false };

        read_records(phrase("%s" OLD, path), hold, &summary);
        read_records(path, hold, &summary);
        if (summary.open > 0)
                summary.has_asked = true;
        return summary;
}

/* Returns the summary of the nearest caller that has asked for the lock. */
static struct summary summarize_caller(const struct tool *tool, const char *lock, uint64_t token, uint32_t pid)
{
        const struct callers callers = find_callers();
        const char *directory = choose_directory();
        struct summary summary = { .has_asked = false };

        if (!is_own_directory(directory))
                return summary;
        for (size_t i = 0; i < callers.count && !summary.has_asked; i++) {
                const struct caller *caller = &callers.items[i];
                const struct hold hold = { .key = make_key(tool, lock, caller->invocation),
                                           .token = token,
                                           .pid = pid };

                summary = summarize(directory, &caller->process, hold);
        }
        return summary;
}

/* Sums up the records of the other scripts that still run. One such script is enough to make a field true. */
struct others {
        bool got_this_hold, have_open_request, await_pid;
};

static struct others summarize_others(const struct tool *tool, const char *lock, uint64_t token, uint32_t pid)
{
        const struct hold hold = { .key = make_key(tool, lock, /* invocation= */ ""), .token = token, .pid = pid };
        const struct callers callers = find_callers();
        const char *path = choose_directory(), *prefix = make_prefix();
        DIR *directory = opendir(path);
        struct others others = { .got_this_hold = false };
        struct tree_process process;

        if (!directory)
                return others;
        for (const struct dirent *file; !others.got_this_hold && (file = readdir(directory));) {
                if (!parse_file_name(file->d_name, prefix, &process) || is_caller(&callers, process.pid) ||
                    !tree_refresh(&process))
                        continue;

                const struct summary summary = summarize(path, &process, hold);

                others.got_this_hold |= summary.got_this_hold;
                others.have_open_request |= summary.open > 0;
                others.await_pid |= summary.awaits_pid;
        }
        (void)closedir(directory);
        return others;
}

bool own_holds_has_asked(const struct tool *tool, const char *lock)
{
        return summarize_caller(tool, lock, /* token= */ 0, OWN_HOLDS_PID_UNKNOWN).has_asked;
}

enum own_holds_verdict own_holds_judge(const struct tool *tool, const char *lock, uint64_t token, uint32_t pid)
{
        PHRASE_SCOPE; /* a shared lock may have thousands of holds */
        const struct summary summary = summarize_caller(tool, lock, token, pid);

        if (!summary.has_asked || summary.got_this_hold)
                return OWN_HOLDS_USABLE;
        if (summary.got_other_hold && summary.unanswered == 0)
                return OWN_HOLDS_OF_OTHER_SCRIPT;

        /* The script got only refusals, or has missed an answer since its last grant. Its EXIT trap must not release
         * the lock of the script that came first. But in a cron job, "lock --ttl 1h db || renew db" takes up what an
         * earlier run has left. */
        const struct others others = summarize_others(tool, lock, token, pid);

        if (others.got_this_hold)
                return OWN_HOLDS_OF_OTHER_SCRIPT;
        /* Another script with an open request may have this hold without knowing it, or may only be in the queue. */
        if (others.have_open_request && pid == OWN_HOLDS_PID_UNKNOWN)
                return OWN_HOLDS_DEPENDS_ON_PID;
        /* After "timeout 60 dlockctl lock db &", timeout is not our caller, but its request is also our script's. */
        if (others.await_pid && !summary.awaits_pid)
                return OWN_HOLDS_OF_OTHER_SCRIPT;
        return OWN_HOLDS_USABLE;
}
