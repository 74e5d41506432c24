/* least.c - least COMMAND...: what any client must do to run a command under a lock.
 *
 * It connects, acquires the lock, runs the command and releases the lock. Nothing renews the lease, passes signals on,
 * or stops the command when the lock is lost or this process dies. */
#include <dlock.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>

extern char **environ;

int main(int argc, char **argv)
{
        const struct dlock_request acquire = { .operation = DLOCK_OP_PREEMPT, .lock = "least", .ttl_ms = 30000 };
        struct dlock_answer answer;
        struct dlock *dlock;
        int status = 1;
        pid_t pid;

        if (argc < 2 || dlock_new(&dlock, NULL, NULL, 0) < 0)
                return 125;
        if (dlock_ask(dlock, &acquire, &answer) < 0 || answer.outcome != DLOCK_YES) {
                (void)fprintf(stderr, "least: %s\n", answer.reason);
                return 119;
        }
        if (posix_spawnp(&pid, argv[1], NULL, NULL, argv + 1, environ) == 0)
                (void)waitpid(pid, &status, 0);
        if (dlock_release_token(dlock, "least", answer.token, &answer) < 0 || answer.outcome != DLOCK_YES)
                return 125;
        return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
