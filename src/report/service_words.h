/* service_words.h - says what is wrong with a service on its hosts, and which command helps. */
#pragma once

#include "report/services.h"

/* Its texts are phrases. */
struct service_warning {
        const char *fact; /* without a full stop */
        const char *command;
        const char *text; /* the fact and the advice, as sentences */
        bool is_of_stop;  /* a unit has not stopped. Otherwise the setup is wrong */
        bool is_advice;   /* it needs no alarm */
        bool is_of_gate;  /* a unit can start without the lock */
};

/* The holders, then the waiters. NULL: there are no more. */
const struct service_host *service_host_at(const struct service *service, size_t at);
/* Finds the next warning, worst first. *at begins with 0. False: there are no more. */
bool service_next_warning(const struct service *service, size_t *at, struct service_warning *ret_warning);
/* Describes one fault of a host. */
struct service_warning service_describe_fault(const char *service, const struct service_host *host,
                                              enum service_fault fault);

/* For a host that lacks this unit of the service: a sentence without its full stop, which says what to set up. */
const char *service_advise_repair(const char *lacked_unit);
/* The command that takes this unit out of the cluster's list, so that such a host may take the service. */
const char *service_advise_override(const char *service, const char *lacked_unit);
