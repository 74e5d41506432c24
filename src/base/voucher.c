#include "base/voucher.h"

#include <string.h>

bool voucher_is_null(const struct voucher *voucher)
{
        return memcmp(voucher, &(struct voucher){ { 0 } }, sizeof(*voucher)) == 0;
}
