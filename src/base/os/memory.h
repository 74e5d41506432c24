/* memory.h - keeps a process in memory (ADD-ONS.md T20).
 *
 * When memory runs short, the kernel drops the code of programs long before its OOM killer acts. A process then waits
 * for the disk at each step, which can take longer than a lease. */
#pragma once

enum memory_part {
        MEMORY_CODE, /* the program and its libraries */
        MEMORY_ALL,  /* also the heap and the stacks */
};

/* Locks what the process has mapped now, as far as RLIMIT_MEMLOCK and a system call filter allow that. Later
 * allocations are not locked, so the limit cannot make them fail. A child inherits no lock. */
void memory_lock(enum memory_part part);
