/* needs.h - what the commands for services do with the cluster's list of a service's units (hold/hold_needs.h). */
#pragma once

#include "service.h"

/* dlockctl service needs UNIT: shows the list, or with --forget takes a unit out of it. */
void service_needs(struct tool *tool, char **operands);

/* Exits with a message if this host lacks a listed unit. "add" calls it for a host that is new to the service. */
void service_refuse_lack(const struct tool *tool, const struct setup *setup, struct systemd *systemd,
                         const struct group *group);

/* Deletes the list, when the last host has removed the service. If that fails, a later "add" names the way out. */
void service_end_needs(const struct tool *tool, const struct setup *setup);
