/* shell.h - for a command that makes a service leave this host, and is typed on the disk of that service.
 *
 * dlockctl itself has left its working directory by then. But dlock-disk would end the shell that has started it.
 * So on a terminal, the command refuses (ADD-ONS.md V25). */
#pragma once

/* Call it before anything is changed. If the stop of the service would end a caller of this process, it refuses on a
 * terminal. Elsewhere it lets this process outlive its caller. */
void shell_check_disks(const char *service);
