/* voucher.h - a member's signature that a key belongs to a node of its cluster. Only net/tls makes and checks it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

/* The public key of the signer and the signature. All zero: none. */
struct voucher {
        uint8_t bytes[32 + 64];
};

bool voucher_is_null(const struct voucher *voucher);
