/* O5 to O7: reports of programs, and what the list makes of them. cluster/alarms/test_troubles.py has real nodes. */
#include <check.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "report/problems_internal.h"
#include "trouble/look.h"
#include "trouble/report.h"
#include "unit/scratch.h"

static void open_directory(void)
{
        make_directory();
        ck_assert_int_eq(setenv("DLOCK_TROUBLE_DIRECTORY", directory, 1), 0);
        trouble_open("program");
}

/* The texts of all troubles, each with a bar after it. */
static const char *look(void)
{
        _cleanup_free_ char *list = trouble_look();
        char *texts = "";
        struct trouble trouble;

        for (const char *rest = list; trouble_next(&rest, &trouble);)
                phrase_add(&texts, "%s|", trouble.text);
        return texts;
}

TEST(a_report_shows_when_it_is_due_and_until_it_ends)
{
        struct trouble_report report = { .key = "a/b", .command = "df", .after_ms = 600000 };

        open_directory();
        trouble_report(report, "soon");
        trouble_prove_life("unit");
        ck_assert_str_eq(look(), "");
        report.after_ms = 0;
        trouble_report(report, "100%%, full; \n%s", "now");
        ck_assert_str_eq(look(), "100%, full; ?now|");
        trouble_end("a/b");
        ck_assert_str_eq(look(), "");
        remove_directory();
}

TEST(a_report_ends_with_its_process_and_a_reader_cannot_keep_it)
{
        _cleanup_close_ int fd = -1;
        pid_t child;

        open_directory();
        child = fork();
        if (child == 0) {
                trouble_report((struct trouble_report){ .key = "key", .command = "df" }, "stuck");
                (void)raise(SIGSTOP);
                _exit(0);
        }
        ck_assert_int_eq(waitpid(child, NULL, WUNTRACED), child);
        ck_assert_str_eq(look(), "stuck|");
        ck_assert(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);
        ck_assert_str_eq(look(), "");
        fd = open(phrase("%s/program/+key", directory), O_RDONLY | O_CLOEXEC);
        ck_assert_int_eq(fcntl(fd, F_OFD_SETLK, &(struct flock){ .l_type = F_RDLCK }), 0);
        ck_assert_str_eq(look(), "");
        trouble_report((struct trouble_report){ .key = "key", .command = "df" }, "again");
        ck_assert_str_eq(look(), "again|");
        remove_directory();
}

static struct problems *hear(const char *list)
{
        struct problems *problems = problems_new();
        struct members *members = calloc(1, sizeof(*members) + sizeof(struct member));

        members->count = 1;
        members->all[0] = (struct member){ .id = 7, .name = "follower-1", .link.host_name = "web2" };
        problems->members = members;
        problems->seen[TOPIC_VOTER] = true;
        problems_find_hosts(problems, phrase("7 plain - - 1.4.0 - web2 0 - - 0 0 ok - ok %s\n", list));
        return problems;
}

static enum problem_verdict judge(const char *list, const char *subject)
{
        _cleanup_problems_ struct problems *problems = hear(list);

        return problems_judge(problems, TOPIC_HOST, subject);
}

TEST(a_trouble_names_its_host_and_is_listed_once)
{
        _cleanup_problems_ struct problems *problems =
                hear("later-kind,a,5,df%20-h,it%20is%20full,later;,a,6,df,twice;reboots-stopped,b,5,df,no;");

        ck_assert_uint_eq(problems->count, 2);
        ck_assert(problems->all[0].kind == PROBLEM_HOST_TROUBLE && problems->all[1].kind == PROBLEM_REBOOTS_STOPPED);
        ck_assert_str_eq(problems->all->sentence, "On web2, it is full");
        ck_assert_str_eq(problems->all->command, "df -h");
        ck_assert_int_eq(problems_judge(problems, TOPIC_HOST, "b/web2"), VERDICT_LASTS);
}

TEST(a_failed_stop_is_not_over_while_the_problem_of_its_service_hides_it)
{
        _cleanup_problems_ struct problems *problems = hear(TROUBLES_NONE);

        problems_add(problems,
                     (struct problem){ .kind = PROBLEM_SERVICE_NOT_STOPPED,
                                       .topic = TOPIC_SERVICE,
                                       .subject = "web",
                                       .command = "df" },
                     "web has not stopped on web1");
        problems_find_hosts(problems, "7 plain - - 1.4.0 - web2 0 - - 0 0 ok - ok service-not-stopped,web,5,df,no;\n");
        ck_assert_uint_eq(problems->count, 1);
        ck_assert_int_eq(problems_judge(problems, TOPIC_HOST, "web/web2"), VERDICT_UNKNOWN);
}

TEST(a_trouble_is_over_only_if_its_host_has_told_a_whole_list)
{
        struct bytes list = {};

        ck_assert_int_eq(judge(TROUBLES_NONE, "a/b/web2"), VERDICT_WELL);
        ck_assert_int_eq(judge(TROUBLES_UNKNOWN, "a/b/web2"), VERDICT_UNKNOWN);
        ck_assert_int_eq(judge(TROUBLES_NONE, "a/removed"), VERDICT_GONE);
        for (int i = 0; i < 100; i++)
                trouble_put(&list, &(struct trouble){ .key = "other", .text = "text" });
        trouble_cut(&list, 500);
        ck_assert_uint_le(list.size, 500);
        bytes_put_u8(&list, 0);
        ck_assert_int_eq(judge((char *)list.data, "a/web2"), VERDICT_UNKNOWN);
        ck_assert_int_eq(judge((char *)list.data, TROUBLE_KEY_MORE "/web2"), VERDICT_LASTS);
        bytes_done(&list);
}
