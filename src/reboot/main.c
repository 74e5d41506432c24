/* dlock-reboot - lets the hosts of a cluster reboot one at a time.
 *
 * systemd starts "dlock-reboot --service", which does the work (turns.h). It reboots the host if a package or a person
 * has asked for that by creating a file. "dlock-reboot now" only creates such a file, and starts the service. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/phrase.h"
#include "need.h"
#include "stall.h"
#include "trouble/report.h"
#include "turns.h"

#define SETTINGS_FILE "/etc/dlock/reboot.ini"
/* The time between two checks of wrong settings. */
#define RETRY_S 10

static const char help[] =
        "Usage: dlock-reboot now\n"
        "       dlock-reboot --check-config\n"
        "\n"
        "now             reboot this host as soon as it is its turn\n"
        "--check-config  read " SETTINGS_FILE
        ", and say what is wrong in it\n"
        "\n"
        "The hosts of a dlock cluster reboot one at a time. Hosts with the file\n" NEED_FILE_OF_PACKAGES
        " do so by themselves.\n"
        "\"dlockctl show reboot\" shows whose turn it is. See dlock-reboot(7).\n";

static int print_failure(const char *text)
{
        (void)fprintf(stderr, "dlock-reboot: %s\n", text);
        return EXIT_FAILURE;
}

static int ask_for_reboot(const struct settings *settings)
{
        if (geteuid() != 0)
                return print_failure("only root can reboot this host");
        (void)file_make_directory(NEED_DIRECTORY, 0755);
        if (!need_add_of_person())
                return print_failure(phrase("cannot write " NEED_FILE_OF_PERSON ": %s", strerror(errno)));
        /* NOLINTNEXTLINE(cert-env33-c): a fixed command */
        if (system("systemctl start --no-block dlock-reboot.service") != 0) {
                (void)unlink(NEED_FILE_OF_PERSON);
                return print_failure("dlock-reboot.service does not start");
        }
        (void)printf("This host reboots when it is its turn%s.\n", window_describe(&settings->window));
        (void)printf(
                "\"dlockctl show %s\" shows the turns, "
                "and \"systemctl status dlock-reboot\" what this host waits for.\n",
                settings->lock);
        return EXIT_SUCCESS;
}

/* If this program exited because of wrong settings, systemd would start it again and again, and log that each time. So
 * it says once what is wrong, and waits until somebody repairs it. */
static void serve_reboots(void)
{
        char error[SETTINGS_ERROR_BYTES], logged[SETTINGS_ERROR_BYTES] = "";
        struct settings settings;

        /* The directory is missing if this is the only dlock package on the host. */
        (void)mkdir(trouble_directory(), 0755);
        trouble_open("root");
        for (;;) {
                int r = reboot_settings_load(SETTINGS_FILE, &settings, error);
                if (r >= 0)
                        r = reboot_take_turns(&settings, error);
                if (r >= 0)
                        return; /* This host needs no reboot, and has no turn. */

                PHRASE_SCOPE;

                stall_report_stop(phrase("reboots are stopped: %s", error));
                (void)sd_notifyf(0, "STATUS=%s", error);
                if (strcmp(logged, error) != 0)
                        (void)print_failure(error);
                (void)strcpy(logged, error);
                (void)sleep(RETRY_S);
        }
}

int main(int argc, char **argv)
{
        const char *command = argc == 2 ? argv[1] : "";
        char error[SETTINGS_ERROR_BYTES];
        struct settings settings;

        if (strcmp(command, "--help") == 0 || strcmp(command, "-h") == 0) {
                (void)fputs(help, stdout);
                return EXIT_SUCCESS;
        }
        if (strcmp(command, "--version") == 0) {
                (void)puts("dlock-reboot " DLOCK_VERSION);
                return EXIT_SUCCESS;
        }
        if (strcmp(command, "--service") == 0) {
                serve_reboots();
                return EXIT_SUCCESS;
        }
        if (strcmp(command, "now") != 0 && strcmp(command, "--check-config") != 0)
                return print_failure("expected now or --check-config; --help explains them");
        if (reboot_settings_load(SETTINGS_FILE, &settings, error) < 0)
                return print_failure(error);
        return strcmp(command, "now") == 0 ? ask_for_reboot(&settings) : EXIT_SUCCESS;
}
