#include "test_message.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/os/file.h"
#include "alarm.h"
#include "announce.h"
#include "base/sanitize.h"
#include "dlockctl/retype.h"
#include "dlockctl/host/systemctl.h"

/* This file has the name of the program to test. If it is empty, all are tested. */
#define REQUEST_FILE "test"
/* This file has a struct result in each line, such as "1\tmail\tno such user\n". */
#define RESULT_FILE "test-result"
/* This empty file exists while a test of the named program is owed. */
#define OWED_FILE "test-owed-%s"
/* Only so much of the end of a program's output is read. */
#define OUTPUT_BYTES 400
/* The shell uses the same status. */
#define STATUS_NOT_RUN 126

/* --- the result of one program --- */

/* Both texts have passed sanitize_text, so they contain no tab or newline. */
struct result {
        int status;            /* 0: the message was sent */
        const char *program;   /* NULL: the line in the file was damaged */
        const char *last_line; /* of the program's output; may be "" */
};

static const char *format_result(struct result result)
{
        return phrase("%d\t%s\t%s\n", result.status, result.program, result.last_line);
}

/* Cuts up the line. The result points into it. */
static struct result parse_result(char *line)
{
        const char *status = strsep(&line, "\t");
        const char *program = strsep(&line, "\t");
        const char *last_line = strsep(&line, "\n");

        return (struct result){
                .status = (int)strtol(status, NULL, 10),
                .program = program,
                .last_line = last_line ? last_line : "",
        };
}

/* --- tests that are owed --- */

int test_message_mark_owed(const char *program)
{
        const char *directory = alarm_state_path(NULL);

        return alarm_write_private(directory, phrase(OWED_FILE, program), "");
}

void test_message_clear_owed(const char *program)
{
        (void)unlink(alarm_state_path(phrase(OWED_FILE, program)));
}

bool test_message_is_owed(const char *program)
{
        return file_may_exist(alarm_state_path(phrase(OWED_FILE, program)));
}

/* --- in the unit --- */

static const char *sanitized(const char *text)
{
        char *copy = phrase("%s", text);

        sanitize_text(copy);
        return copy;
}

/* Returns "" if the file is empty or cannot be read. */
static const char *read_last_line(int fd)
{
        char tail[OUTPUT_BYTES];
        const off_t file_size = lseek(fd, 0, SEEK_END);
        const off_t start = MAX(file_size - (OUTPUT_BYTES - 1), (off_t)0);
        ssize_t size = pread(fd, tail, OUTPUT_BYTES - 1, start);

        if (size < 0)
                return "";
        while (size > 0 && tail[size - 1] == '\n')
                size--;
        tail[size] = '\0';

        const char *newline = strrchr(tail, '\n');
        return sanitized(newline ? newline + 1 : tail);
}

static struct result try_program(const char *program)
{
        const char *host = host_own_name();
        const struct message message = {
                .subject = phrase("Test of the alarm on %s", host),
                .text = phrase("This is a test message of dlock, which root on %s asked for. Alarms take the same way.",
                               host),
        };
        struct delivery delivery = { .program = program, .message = message };
        struct result result = { .program = sanitized(program) };
        _cleanup_close_ int output = memfd_create("output", MFD_CLOEXEC);

        if (!alarm_can_run(program)) {
                result.status = STATUS_NOT_RUN;
                result.last_line = "the user dlock-watch may not read and run it";
                return result;
        }
        if (output >= 0)
                delivery.output = output;
        result.status = alarm_deliver(&delivery);
        result.last_line = read_last_line(output);
        return result;
}

void test_message_serve(void)
{
        const char *directory = alarm_state_path(NULL);
        _cleanup_close_ int request = open(alarm_state_path(REQUEST_FILE), O_RDONLY | O_CLOEXEC);
        _cleanup_free_ const char **programs = NULL;
        char wanted[NAME_MAX + 1] = "";
        char *results = "";

        if (request < 0 || read(request, wanted, sizeof(wanted) - 1) < 0)
                return;
        /* A request that stays would cause a test message at each start of the unit. */
        if (unlink(alarm_state_path(REQUEST_FILE)) < 0)
                return;

        const int count = alarm_list_programs(&programs);
        for (int i = 0; i < count; i++) {
                if (wanted[0] != '\0' && strcmp(wanted, programs[i]) != 0)
                        continue;
                const struct result result = try_program(programs[i]);
                phrase_add(&results, "%s", format_result(result));
        }
        (void)alarm_write_private(directory, RESULT_FILE, results);
}

/* --- in the command --- */

static void print_json(struct result result, enum test_occasion occasion)
{
        struct json_object *object =
                JSON_OBJECT(JSON_TEXT("program", result.program), JSON_BOOL("sent", result.status == 0),
                            { "status", json_object_new_int(result.status) }, JSON_TEXT("output", result.last_line));

        if (occasion != TEST_ON_DEMAND)
                JSON_ADD(object, JSON_BOOL("changed", occasion == TEST_OF_NEW_SETUP));
        tool_put_json(object);
}

static void print_text(struct result result)
{
        const char *quote = result.last_line[0] != '\0' ? phrase(": %s", result.last_line) : "";

        if (result.status == 0)
                (void)printf("%s: sent a test message%s. Look whether it has arrived.\n", result.program, quote);
        else
                (void)printf("%s: the test message was not sent: status %d%s\n", result.program, result.status, quote);
}

static void record_success(const struct tool *tool, const char *program)
{
        test_message_clear_owed(program);
        /* If the cluster lists the program as failing, this ends that problem. */
        announce_record_test(tool, program);
}

static int print_and_record_results(const struct tool *tool, const char *program, enum test_occasion occasion)
{
        char line[NAME_MAX + OUTPUT_BYTES + 16];
        _cleanup_fclose_ FILE *file = fopen(alarm_state_path(RESULT_FILE), "re");
        size_t tested = 0, failed = 0;

        while (file && fgets(line, sizeof(line), file)) {
                const struct result result = parse_result(line);

                if (tool->json)
                        print_json(result, occasion);
                else
                        print_text(result);
                tested++;
                if (result.status != 0)
                        failed++;
                else if (result.program)
                        record_success(tool, result.program);
        }
        if (tested == 0)
                return tool_fail(EXIT_NO, ALARM_SERVICE " has run no program; to see why: journalctl -u dlock-alarm");
        if (failed == 0)
                return EXIT_YES;
        /* The advice makes sense only below the results. */
        if (fflush(stdout) != 0)
                return EXIT_NO;

        const char *name = program ? phrase(" %s", words_quote(program)) : "";
        return tool_fail(EXIT_NO, "correct that, and repeat the test: dlockctl alarm test%s%s",
                         retype_options_named("server"), name);
}

static bool has_results(void)
{
        return access(alarm_state_path(RESULT_FILE), F_OK) == 0;
}

/* If the unit runs already, "start" only waits for that run, which may have missed the request. A second start then
 * sends the test. */
static int run_unit(void)
{
        for (int starts = 0; starts < 2 && !has_results(); starts++) {
                const int code = SYSTEMCTL("start", ALARM_SERVICE);

                if (code != EXIT_YES)
                        return code;
        }
        return EXIT_YES;
}

int test_message_ask(const struct tool *tool, const char *program, enum test_occasion occasion)
{
        const char *directory = alarm_state_path(NULL);

        /* Only one test runs at a time, because all use the same files. Only root can open this directory. */
        (void)mkdir(directory, 0700);
        _cleanup_close_ int lock_fd = open(directory, O_RDONLY | O_CLOEXEC);
        (void)flock(lock_fd, LOCK_EX);

        (void)unlink(alarm_state_path(RESULT_FILE));
        int code = alarm_write_private(directory, REQUEST_FILE, program ? program : "");
        if (code == EXIT_YES)
                code = run_unit();
        (void)unlink(alarm_state_path(REQUEST_FILE));

        /* After the test, the unit does its usual work. If only that fails, the results still count. */
        if (code != EXIT_YES && !has_results())
                return code;
        return print_and_record_results(tool, program, occasion);
}
