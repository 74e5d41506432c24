/* harms.h - says how bad a problem is, so that one that was told does not hide a worse one (ADD-ONS.md N7).
 *
 * A subject, such as a service, has at most one problem, whose kind may change. Most such changes are no news: a
 * service in a crash loop is "stopped" every few seconds. So each problem lists its "harms". The alarm remembers those
 * that it has told, and sends another message only for a new one. A set of harms is an unsigned with these bits. */
#pragma once

#include <stdbool.h>

enum harm {
        /* Four degrees, of which each includes those before it. */
        HARM_RESTARTED = 1 << 0, /* it has short outages, which a restart or a move ends */
        HARM_UNSTEADY = 1 << 1,  /* it works, but not always */
        HARM_FAILING = 1 << 2,   /* it runs, but does not do all its work */
        HARM_DOWN = 1 << 3,      /* it does not run */

        HARM_HANGING = 1 << 4,   /* a run of a job does not end */
        HARM_SETUP = 1 << 5,     /* a service is set up wrongly */
        HARM_UNGUARDED = 1 << 6, /* a unit of a service can start without the lock */
        HARM_UNSTOPPED = 1 << 7, /* a unit of a service may be in effect where it should have stopped */
};

#define HARM_DEGREES ((unsigned)(HARM_RESTARTED | HARM_UNSTEADY | HARM_FAILING | HARM_DOWN))

/* All three are empty for a problem that cannot get worse. */
struct harms {
        unsigned said;    /* a person who reads the sentence knows of these */
        unsigned lasting; /* those of them that are more than a passing phase, and so worth a message of their own */
        unsigned ended;   /* these were seen to be over, so their return would be news */
};

/* For a problem that has this degree for certain, and no higher one. */
struct harms harms_of_degree(enum harm degree);

/* Returns a phrase such as "harms=unsteady,failing". */
const char *harms_format(unsigned set);
/* Returns false for any other text. It skips the words of later versions. */
bool harms_parse(const char *text, unsigned *ret_set);
