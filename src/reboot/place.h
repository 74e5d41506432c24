/* place.h - finds out whether the address of a member belongs to this host. */
#pragma once

enum place {
        PLACE_ELSEWHERE,
        PLACE_HERE,
        PLACE_UNKNOWN, /* the name in the address cannot be resolved */
};

/* Takes an address such as "web1:7001". A loopback address gives PLACE_ELSEWHERE: it only says that the member runs
 * beside the node that has reported it. */
enum place place_of_address(const char *text);
