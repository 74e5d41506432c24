/* service_cause.h - why a service has moved, was restarted, or was down. Each cause has a word, which never changes.
 *
 * A holder that gives the service up names the cause in its last state (service_state.h). The other causes follow from
 * the history of the lock (report/service_replay.h). */
#pragma once

/* The alarm stores the numbers (dlockctl/alarm/bookmark.h), so a new cause comes last. */
enum service_cause {
        CAUSE_UNKNOWN,

        /* The holder names these. */
        CAUSE_DRAIN,
        CAUSE_MOVE, /* "dlockctl service move", or --prefer */
        CAUSE_STOP, /* "dlockctl service stop" */
        CAUSE_SHUTDOWN,
        CAUSE_REBOOT,       /* by dlock-reboot */
        CAUSE_HOLD_STOPPED, /* somebody has stopped or restarted the hold unit */
        CAUSE_HOLD_KILLED,  /* also by its watchdog */
        CAUSE_UNHEALTHY,
        CAUSE_CUT_OFF, /* it could not renew or release its lease in time, but has lived to say so */

        /* The history shows these. */
        CAUSE_SYSTEMD, /* its units stopped or started without a fault, and dlock has not asked for that */
        CAUSE_ENDED,   /* it stayed off until dlock started it again */
        CAUSE_CRASH,
        CAUSE_FAILING,
        CAUSE_EXPIRED, /* the cluster has seen no renewal of the lease, and knows no more */
        CAUSE_BROKEN,

        SERVICE_CAUSES
};

const char *service_cause_name(enum service_cause cause);
/* The word ends at a semicolon, or with the text. A word of a later version gives CAUSE_UNKNOWN. */
enum service_cause service_cause_parse(const char *word);
