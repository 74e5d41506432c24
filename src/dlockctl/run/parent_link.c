#include "parent_link.h"

#include <unistd.h>

static bool is_stop_signal(int number)
{
        return number == SIGTERM || number == SIGINT || number == SIGQUIT || number == SIGHUP;
}

static void handle_signal(struct parent_link *parent, const struct run_order *order)
{
        const bool is_releasing = atomic_load(&parent->plan->shared->phase) >= RUN_OVER;

        if (is_stop_signal(order->number))
                parent->stop_signal = is_releasing ? SIGNAL_DURING_RELEASE : SIGNAL_BEFORE_RELEASE;
        child_forward_signal(parent->child, order);
}

static void handle_parents_end(struct parent_link *parent)
{
        parent->state = PARENT_GONE;
        parent->fd = -1;
        /* Close the standard streams, because the parent's caller may wait for their end. */
        spawn_leave_files(STDERR_FILENO + 1);
}

void parent_link_read(struct parent_link *parent)
{
        while (parent->state != PARENT_GONE) {
                struct run_order order;
                const ssize_t size = run_receive(parent->fd, &order, sizeof(order));

                if (size < 0 && (errno == EAGAIN || errno == EINTR))
                        return;
                if (size != (ssize_t)sizeof(order))
                        handle_parents_end(parent);
                else if (order.number == RUN_MAY_START)
                        parent->state = PARENT_READY;
                else
                        handle_signal(parent, &order);
        }
}

void parent_link_send(const struct parent_link *parent, const struct run_report *report)
{
        pair_send(parent->fd, report, sizeof(*report), 0);
}
