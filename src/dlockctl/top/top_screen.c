#include "top_screen.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "base/cleanup.h"

/* These are the sequences of xterm, which terminals of today know. ENTER switches to the alternate screen, hides the
 * cursor, and turns line wrapping off. LEAVE undoes that. */
#define ENTER "\033[?1049h\033[?25l\033[?7l"
#define LEAVE "\033[?7h\033[?25h\033[?1049l"
#define CLEAR "\033[H\033[2J"

static struct {
        struct termios before;
        sigset_t mask; /* the signal mask before top_screen_begin */
        int epoll, signals;
        bool has_keys; /* standard input is the terminal */
        bool taken;    /* the terminal is changed, and must be restored */
} screen = { .epoll = -1, .signals = -1 };

/* Keys come one by one, and are not shown. */
static void set_key_mode(void)
{
        struct termios now = screen.before;

        now.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
        if (screen.has_keys)
                (void)tcsetattr(STDIN_FILENO, TCSADRAIN, &now);
}

/* If this program is in the background, tcdrain() stops it until the shell's "fg". A stopped program cannot read
 * signals from a descriptor. So they are unblocked meanwhile, and "kill" still works. The terminal is not changed yet,
 * so nothing needs restoring. */
static void wait_for_foreground(void)
{
        sigset_t blocked;

        (void)sigprocmask(SIG_SETMASK, &screen.mask, &blocked);
        (void)tcdrain(STDIN_FILENO);
        (void)sigprocmask(SIG_SETMASK, &blocked, NULL);
}

static void take_terminal(void)
{
        wait_for_foreground();
        screen.has_keys = tcgetattr(STDIN_FILENO, &screen.before) == 0;
        screen.taken = true;
        set_key_mode();
        (void)fputs(ENTER, stdout);
        (void)fflush(stdout);
}

static void restore_terminal(void)
{
        if (!screen.taken)
                return;
        screen.taken = false;
        (void)fputs(LEAVE, stdout);
        (void)fflush(stdout);
        if (screen.has_keys)
                (void)tcsetattr(STDIN_FILENO, TCSADRAIN, &screen.before);
}

static int listen_to(int fd)
{
        return epoll_ctl(screen.epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = EPOLLIN, .data.fd = fd });
}

int top_screen_begin(void)
{
        static const int numbers[] = { SIGINT,  SIGTERM, SIGHUP,  SIGQUIT,   SIGTSTP, SIGCONT, SIGWINCH, SIGALRM,
                                       SIGPIPE, SIGUSR1, SIGUSR2, SIGVTALRM, SIGPROF, SIGXCPU, SIGPOLL,  SIGPWR };
        sigset_t signals;

        (void)sigemptyset(&signals);
        for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
                (void)sigaddset(&signals, numbers[i]);
        (void)sigprocmask(SIG_BLOCK, &signals, &screen.mask);
        screen.epoll = epoll_create1(EPOLL_CLOEXEC);
        screen.signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
        if (screen.epoll < 0 || screen.signals < 0 || listen_to(screen.signals) < 0)
                return -errno;
        if (isatty(STDIN_FILENO) && listen_to(STDIN_FILENO) < 0)
                return -errno;
        take_terminal();
        return screen.epoll;
}

/* Handles Ctrl-Z. SIGTSTP is blocked, so this restores the terminal, raises the signal again, and lets it through. */
static void suspend_program(void)
{
        sigset_t signals;

        restore_terminal();
        (void)sigemptyset(&signals);
        (void)sigaddset(&signals, SIGTSTP);
        (void)raise(SIGTSTP);
        (void)sigprocmask(SIG_UNBLOCK, &signals, NULL);
        /* The process continues here after SIGCONT. */
        (void)sigprocmask(SIG_BLOCK, &signals, NULL);
        take_terminal();
}

static enum top_event read_signals(void)
{
        struct signalfd_siginfo info;
        enum top_event event = TOP_NOTHING;

        while (read(screen.signals, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
                switch (info.ssi_signo) {
                case SIGTSTP:
                        suspend_program();
                        break;
                case SIGCONT:
                        set_key_mode(); /* the shell may have reset the mode while this program was stopped */
                        break;
                case SIGWINCH:
                        break;
                default:
                        return TOP_END;
                }
                event = TOP_REDRAW;
        }
        return event;
}

static enum top_event read_keys(void)
{
        char keys[64];
        ssize_t count = read(STDIN_FILENO, keys, sizeof(keys));

        if (count < 0 && (errno == EINTR || errno == EAGAIN))
                return TOP_NOTHING;
        /* A terminal that is gone is always ready, and has nothing to read. */
        if (count <= 0)
                return TOP_END;
        if (memchr(keys, 'q', (size_t)count) || memchr(keys, 'Q', (size_t)count))
                return TOP_END;
        return TOP_NOTHING;
}

enum top_event top_screen_hear(void)
{
        enum top_event event = read_signals();
        struct epoll_event ready;

        /* A read of the keys would block, so first ask whether there are any. */
        if (event == TOP_NOTHING && epoll_wait(screen.epoll, &ready, 1, 0) > 0 && ready.data.fd == STDIN_FILENO)
                event = read_keys();
        return event;
}

void top_screen_end(void)
{
        restore_terminal();
        cleanup_close(&screen.signals);
        cleanup_close(&screen.epoll);
        (void)sigprocmask(SIG_SETMASK, &screen.mask, NULL);
}

void top_screen_clear(void)
{
        (void)fputs(CLEAR, stdout);
}
