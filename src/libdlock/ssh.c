/* ssh.c - checks a destination, writes the command line of ssh, and reads its error messages. */
#include "libdlock/ssh.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"

/* --- the destination ---
 *
 * ssh inserts the user and the host into shell commands such as ProxyCommand. So no part of a destination may become an
 * option of ssh, or a word that a shell would change (ADD-ONS.md Y1). */

/* The characters that are harmless in a shell. */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* The user is the first "length" bytes of the text, and an '@' follows it. */
static bool is_safe_user(const char *text, size_t length)
{
        const bool looks_like_option = text[0] == '-';

        if (length == 0 || length > SSH_USER_BYTES || looks_like_option)
                return false;

        return strspn(text, PLAIN) == length;
}

/* The further characters are for a port and for IPv6, as in "[fe80::1%eth0]:22". */
static bool is_safe_host(const char *host)
{
        return strspn(host, PLAIN "[]:%") == strlen(host);
}

/* Returns the port behind the host, or NULL. A colon within brackets belongs to an IPv6 address. */
static const char *find_port(const char *host)
{
        const char *colon = strrchr(host, ':');

        if (!colon || strchr(colon, ']'))
                return NULL;

        return colon + 1;
}

bool ssh_parse_destination(const char *text, struct ssh_destination *destination)
{
        /* address_parse() accepts a host without a port only if it has a default. */
        const uint16_t unused_port = 1;
        const char *at = strchr(text, '@');
        const char *host = text;

        if (at) {
                const size_t length = (size_t)(at - text);

                if (!is_safe_user(text, length))
                        return false;
                (void)snprintf(destination->user, sizeof(destination->user), "%.*s", (int)length, text);
                host = at + 1;
        }

        if (!is_safe_host(host) || !address_parse(host, unused_port, &destination->address))
                return false;

        destination->port = find_port(host);
        return address_is_plain(&destination->address);
}

/* --- the command line --- */

/* The user's settings could make ssh prompt, change the bytes of the stream, leave a process behind, or hide the reason
 * of a failure. These options override such settings. */
static const char *const options[] = {
        "-Tax", /* no terminal, and no forwarding of the agent or the display */
        "-oBatchMode=yes",
        "-oClearAllForwardings=yes",
        "-oControlMaster=no",
        "-oForkAfterAuthentication=no",
        "-oLogLevel=INFO",
        "-oPermitLocalCommand=no",
        "-oRemoteCommand=none",
        "-oSessionType=default",
        "-oStdinNull=no",
};

void ssh_compose_command(const struct ssh_destination *to, bool may_share, const char *words[SSH_WORDS_MAX])
{
        size_t count = 0;

        /* Unlike an option, the environment also reaches the second ssh that a ProxyJump starts. */
        words[count++] = "/usr/bin/env";
        words[count++] = "SSH_ASKPASS_REQUIRE=never";
        words[count++] = "ssh"; /* not the full path: env would take a path that contains '=' for a variable */

        for (size_t i = 0; i < ARRAY_SIZE(options); i++)
                words[count++] = options[i];
        if (!may_share)
                words[count++] = "-oControlPath=none";
        if (to->user[0] != '\0') {
                words[count++] = "-l";
                words[count++] = to->user;
        }
        if (to->port) {
                words[count++] = "-p";
                words[count++] = to->port;
        }

        words[count++] = "--";
        words[count++] = to->address.host;
        words[count++] = "dlockctl";
        words[count++] = "relay";
        words[count] = NULL;
}

/* --- the error messages --- */

/* ssh exits with 255 if the host is down, if the login was dropped, and if it was refused. Only its error message tells
 * these cases apart. The first row that matches counts. */
static const struct reason {
        const char *words;
        enum tunnel_failure failure;
} reasons[] = {
        { "Permission denied (", TUNNEL_REFUSED },
        { "Host key verification failed", TUNNEL_REFUSED },
        { "Too many authentication failures", TUNNEL_REFUSED },
        { "bad configuration options", TUNNEL_REFUSED },
        { "Bad owner or permissions", TUNNEL_REFUSED },
        { "Unable to negotiate", TUNNEL_REFUSED },
        /* Behind a ProxyJump, ssh also prints "Connection closed by" after each of the next three messages. So their
         * rows must come before the row for "Connection closed by". */
        { "Could not resolve hostname", TUNNEL_DOWN },
        { "connect to host", TUNNEL_DOWN },
        { "open failed", TUNNEL_DOWN },
        { "Connection closed by", TUNNEL_DROPPED },
        { "Connection reset by", TUNNEL_DROPPED },
        { "during banner exchange", TUNNEL_DROPPED },
};

/* Returns the first row whose words are in the text, or NULL. */
static const struct reason *find_reason(const char *text)
{
        for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
                if (strstr(text, reasons[i].words))
                        return &reasons[i];
        return NULL;
}

static void replace_unprintable(char *text)
{
        for (char *letter = text; *letter != '\0'; letter++)
                if (*letter < ' ' || *letter > '~')
                        *letter = '?';
}

enum tunnel_failure ssh_explain_failure(char *errors, char problem[TUNNEL_PROBLEM_BYTES])
{
        const struct reason *reason = find_reason(errors);
        char *rest;

        /* Keep the last line that has the words of the reason. Without a known reason, keep the last line of all. */
        for (char *line = strtok_r(errors, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest))
                if (!reason || strstr(line, reason->words))
                        (void)snprintf(problem, TUNNEL_PROBLEM_BYTES, "%s", line);
        replace_unprintable(problem);

        return reason ? reason->failure : TUNNEL_DOWN;
}
