/* missing_link.h - what people are told about two voters that cannot reach each other. */
#pragma once

#define MISSING_LINK_TEXT_BYTES 1024
#define MISSING_LINK_DANGER "until then, the loss of the leader can stop the cluster"
/* The link may be on its way, or the other voter may be down. */
#define MISSING_LINK_UNKNOWN "not connected to all voters"
/* A node tells of a gap after three seconds. */
#define MISSING_LINK_PATIENCE_MS 6000

/* The addresses are those of the nodes, or "" if they are not known. Returns text. */
const char *missing_link_describe(const char *one, const char *one_address, const char *other,
                                  const char *other_address, char text[MISSING_LINK_TEXT_BYTES]);
