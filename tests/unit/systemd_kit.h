/* systemd_kit.h - stands in for bus/systemd.c: units and their properties are what a test has set. */
#pragma once

#include "bus/systemd.h"

extern struct systemd fake_systemd;
/* How each unit has last ended. */
extern struct unit_end fake_end;

/* A list has spaces between its items. A property that is not set is "". */
void fake_set(const char *unit, const char *property, const char *value);
/* For a value whose spaces stay. */
void fake_set_text(const char *unit, const char *property, const char *text);
void fake_set_time(const char *unit, const char *property, uint64_t ms);
/* A question for this property gets no answer. */
void fake_silence(const char *unit, const char *property, bool is_silent);
/* Makes the unit one that is loaded from a file in /etc. */
void fake_install(const char *unit);
/* Its phase and job. A unit is inactive at first. */
struct unit *fake_unit(const char *name);
/* What was done since the last call: "start a.service, cancel 7". */
const char *fake_actions(void);
