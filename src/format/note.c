#include "format/note.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/parse.h"
#include "base/text.h"

#define PATIENCE "patience_ms="

void note_format_patience(uint64_t patience_ms, char text[NOTE_BYTES])
{
        (void)snprintf(text, NOTE_BYTES, PATIENCE "%" PRIu64, patience_ms);
}

uint64_t note_parse_patience(const char *text)
{
        const char *digits = text_after(text, PATIENCE);
        uint64_t patience_ms;

        return digits && parse_u64(digits, &patience_ms) ? patience_ms : LIMIT_REBOOT_PATIENCE_MS;
}

void note_format_move(uint64_t token, const char *client, char text[NOTE_BYTES])
{
        (void)snprintf(text, NOTE_BYTES, "%" PRIu64 " %s", token, client);
}

bool note_parse_move(const char *text, uint64_t *ret_token, char ret_client[CLIENT_ID_BYTES])
{
        char digits[21];

        return sscanf(text, "%20s %64s", digits, ret_client) == 2 && parse_u64(digits, ret_token);
}
