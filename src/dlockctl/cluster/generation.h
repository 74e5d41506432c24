/* generation.h - lets all users of this host accept the cluster that root has chosen: see libdlock/known_cluster.c. */
#pragma once

/* The id of the cluster becomes the generation, so a repeated command changes nothing. Warns if it cannot write. */
void generation_write(const char *cluster);
