/* host.h - which machine this is, for the names of its users. */
#pragma once

#include <stdint.h>

/* The digits in "uid:1000@web1.1a2b3c4d". 0: the host has no machine id. */
uint32_t host_machine(void);
