/* health.h - reports two lasting troubles of a gateway to "dlockctl problems": it keeps refusing requests, or its
 * requests reach no node. A process has one gateway, so the state is global. */
#pragma once

#include <stdbool.h>

struct loop;

/* "name" is that of the program. If it runs as a unit of systemd, a hang is reported too. Returns 0 or -errno. */
int gateway_health_start(struct loop *loop, const char *name, bool is_unit);
/* Call this before the loop is freed. It needs no earlier start. */
void gateway_health_stop(void);

/* A limit of the gateway has refused a request or a connection. */
void gateway_note_refusal(void);
/* A request has reached no node. */
void gateway_note_no_node(const char *reason);
/* A node has answered, which ends that report. */
void gateway_note_answer(void);
