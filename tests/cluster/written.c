/* Prints a private text as the real writer makes it: written reboot KEY | patience MS | unhealthy */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/note.h"

int main(int argc, char **argv)
{
        char text[NOTE_BYTES];

        if (argc == 3 && strcmp(argv[1], "reboot") == 0)
                client_id_of_reboot(REBOOT_BY_KEY, argv[2], text);
        else if (argc == 3 && strcmp(argv[1], "patience") == 0)
                note_format_patience(strtoull(argv[2], NULL, 10), text);
        else if (argc == 2 && strcmp(argv[1], "unhealthy") == 0)
                client_id_of_hold(true, text);
        else
                return 2;
        return fputs(text, stdout) < 0;
}
