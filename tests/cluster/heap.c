/* heap.c - preloaded: whoever connects to the socket HEAP_SOCKET reads how many bytes the process has allocated.
 *
 * That number is exact. The resident size also grows while the process touches the buffers that it already has. */
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int listener;

static void *serve(void *unused)
{
        for (int fd; (fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0; (void)close(fd)) {
                struct mallinfo2 info = mallinfo2();

                (void)dprintf(fd, "%zu\n", info.uordblks + info.hblkhd);
        }
        return unused;
}

/* The thread blocks all signals, so that the program still gets them. */
static __attribute__((constructor)) void start(void)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        const char *path = getenv("HEAP_SOCKET");
        sigset_t all, before;
        pthread_t thread;

        if (!path)
                return;
        (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof(address)) < 0 ||
            listen(listener, 1) < 0 || pthread_create(&thread, NULL, serve, NULL) != 0)
                abort();
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}
