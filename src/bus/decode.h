/* decode.h - reads the D-Bus messages that systemd sends. org.freedesktop.systemd1(5) describes their contents.
 *
 * A message is read from front to back. Lists, structs and variants are "containers", which the reader enters and
 * leaves. D-Bus writes a type with these letters:
 *
 *   s, o      a string, an object path      aX     a list of X
 *   b, i, u   a number of 32 bits           (XY)   a struct
 *   t         a number of 64 bits           v      a variant, which is a value together with its type
 *
 * libsystemd is loaded at run time, so its functions are called through a struct of that name (bus.h). The functions
 * here return -errno after a failure. None keeps or frees the message. */
#pragma once

#include <stdio.h>

#include "bus.h"
#include "systemd.h"

/* A unit in a list has its name, description, LoadState, ActiveState, SubState, followed unit and path, and then the
 * id, type and path of its job. */
#define DECODE_UNIT_TYPE "(ssssssouso)"

/* Prints the reply to Get as text, with one line for each item of a list. */
int decode_property(sd_bus_message *reply, FILE *file);
/* Reads the next unit from the reply to ListUnitsByNames or ListUnitsByPatterns. It does not set unit->name. *ret_name
 * points into the reply, and ret_name may be NULL. Returns -EBADMSG at the end of the list. */
int decode_unit(sd_bus_message *reply, struct unit *unit, const char **ret_name);
/* Reads the reply to GetUnitProcesses. It calls the function with each command line. */
int decode_processes(sd_bus_message *reply, void (*each)(const char *command_line, void *data), void *data);
/* Adds the jobs in the reply to ListJobs, GetJobAfter or GetJobBefore to the list. */
int decode_jobs(sd_bus_message *reply, struct systemd_jobs *jobs);
/* Adds what a PropertiesChanged signal says to "signals". What cannot be read stays as it was. */
void decode_changes(sd_bus_message *signal, struct unit_signals *signals);
