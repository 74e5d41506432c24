#include "dlockd/latency.h"

#include "base/cleanup.h"

static struct latency_turn *turn_at(struct latency *latency, size_t number)
{
        return &latency->turns[(latency->head + number) % LATENCY_TURNS];
}

void latency_begin(struct latency *latency, uint64_t first, uint64_t last, uint64_t now_ns)
{
        if (latency->count == LATENCY_TURNS)
                turn_at(latency, LATENCY_TURNS - 1)->last = last;
        else
                *turn_at(latency, latency->count++) =
                        (struct latency_turn){ .first = first, .last = last, .ns = now_ns };
}

void latency_end(struct latency *latency, uint64_t last, uint64_t now_ns)
{
        while (latency->count > 0 && turn_at(latency, 0)->first <= last) {
                struct latency_turn *turn = turn_at(latency, 0);
                uint64_t end = MIN(turn->last, last);

                histogram_add(&latency->histogram, now_ns - turn->ns, end - turn->first + 1);
                turn->first = end + 1;
                if (turn->first <= turn->last)
                        return;
                latency->head = (latency->head + 1) % LATENCY_TURNS;
                latency->count--;
        }
}

void latency_forget(struct latency *latency)
{
        latency->count = 0;
}
