#include "news.h"

#include <assert.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/sanitize.h"
#include "base/text.h"

/* --- comparing --- */

static int compare_told(const void *one, const void *other)
{
        const struct told *a = one, *b = other;

        return a->topic != b->topic ? (int)a->topic - (int)b->topic : strcmp(a->subject, b->subject);
}

static bool was_told(const struct told_list *told, const struct problem *problem)
{
        struct told key = { .topic = problem->topic };

        (void)snprintf(key.subject, sizeof(key.subject), "%s", problem->subject);
        return told->count > 0 && bsearch(&key, told->all, told->count, sizeof(key), compare_told);
}

static void add_item(struct news *news, struct news_item item)
{
        ARRAY_RESERVE(news->items, news->capacity, news->count + 1);
        news->items[news->count++] = item;
        news->counts[item.change]++;
}

static void add_listed(struct news *news, const struct problem *problem)
{
        enum news_change change = was_told(&news->told, problem) ? NEWS_LASTS : NEWS_BEGAN;

        if (change == NEWS_LASTS || !problem->may_heal)
                add_item(news, (struct news_item){ change, problem->is_of_user, .problem = problem });
}

/* N2: a problem that has left the list may only be out of sight. A host that lacks a service cannot see it at all. */
static void add_ended(struct news *news, const struct told *told)
{
        enum problem_verdict verdict = problems_judge(news->problems, told->topic, told->subject);
        bool may_lack = told->topic == TOPIC_SERVICE && told->is_from_elsewhere;

        if (verdict == VERDICT_WELL)
                add_item(news, (struct news_item){ NEWS_OVER, told->is_of_user, .told = told });
        else if (verdict == VERDICT_GONE && !may_lack)
                add_item(news, (struct news_item){ NEWS_GONE, told->is_of_user, .told = told });
}

void news_find(struct news *news, bool of_outage)
{
        const struct problems *problems = news->problems;

        if (news->told.count > 0)
                qsort(news->told.all, news->told.count, sizeof(struct told), compare_told);
        for (const struct problem *problem = problems->all; problem < problems->all + problems->count; problem++)
                if (problem->topic != TOPIC_READING && (problem->topic == TOPIC_MAJORITY) == of_outage)
                        add_listed(news, problem);
        for (size_t i = 0; i < news->told.count; i++)
                add_ended(news, &news->told.all[i]);
}

bool news_has_change(const struct news *news)
{
        return news->count > news->counts[NEWS_LASTS];
}

void news_done(struct news *news)
{
        free(news->told.all);
        free(news->items);
        *news = (struct news){ .problems = news->problems };
}

/* --- words --- */

static void describe_end(const struct news *news, const struct news_item *item, char line[NEWS_LINE_BYTES])
{
        const char *name = item->told->subject;
        const struct members *members = news->problems->members ? news->problems->members : &members_none;
        char label[MEMBER_LABEL_BYTES];
        bool is_over = item->change == NEWS_OVER;

        text_add(line, NEWS_LINE_BYTES, "%s", is_over ? "Over: " : "");
        switch (item->told->topic) {
        case TOPIC_MAJORITY:
                text_add(line, NEWS_LINE_BYTES, "the cluster has a majority again");
                break;
        case TOPIC_SERVICE:
                text_add(line, NEWS_LINE_BYTES, "service %s %s", name, is_over ? "runs again" : "is no longer watched");
                break;
        case TOPIC_VOTER:
                text_add(line, NEWS_LINE_BYTES, "%s %s", members_label(members, name, label),
                         is_over ? "is connected again" : "is no longer a voter");
                break;
        case TOPIC_JOB:
                text_add(line, NEWS_LINE_BYTES, "%s %s", name, is_over ? "is well again" : "is no longer watched");
                break;
        case TOPIC_REBOOTS:
                text_add(line, NEWS_LINE_BYTES, "reboots are no longer %s", is_over ? "stopped" : "watched");
                break;
        case TOPIC_READING:
        case TOPICS:
                abort();
        }
}

/* Appends the item's sentence to line. */
static void describe(const struct news *news, const struct news_item *item, char line[NEWS_LINE_BYTES])
{
        if (item->problem)
                text_add(line, NEWS_LINE_BYTES, "%s", item->problem->sentence);
        else
                describe_end(news, item, line);
        sanitize_text(line);
}

static void write_subject(const struct news *news, char subject[NEWS_LINE_BYTES])
{
        const struct news_item *first = news->items;
        size_t more = news_has_change(news) ? news->count - news->counts[NEWS_LASTS] - 1 : news->count - 1;

        for (const struct news_item *item = news->items; item < news->items + news->count; item++)
                if (item->change < first->change ||
                    (item->change == first->change && item->is_of_user < first->is_of_user))
                        first = item;
        (void)snprintf(subject, NEWS_LINE_BYTES, "%s", news_has_change(news) ? "" : "Reminder: ");
        describe(news, first, subject);
        if (more > 0)
                text_add(subject, NEWS_LINE_BYTES, " (and %zu more %s%s)", more,
                         news_has_change(news) ? "change" : "problem", more > 1 ? "s" : "");
}

static void write_item(const struct news *news, const struct news_item *item, char *text)
{
        static const char *const labels[NEWS_CHANGES] = { "New: ", "", "", "Still: " };
        char line[NEWS_LINE_BYTES] = "", since[32] = "";
        struct tm local;

        describe(news, item, text_add(line, sizeof(line), "%s", labels[item->change]));
        text_add(text, NEWS_TEXT_BYTES, "%s\n", line);
        if (item->change == NEWS_GONE)
                text_add(text, NEWS_TEXT_BYTES, "  It was removed%s. Nobody saw the problem end.\n",
                         item->told->topic == TOPIC_SERVICE ? ", or its hosts are down" : " or reset");
        if (!item->problem)
                return;
        if (localtime_r(&(time_t){ (time_t)(item->problem->since_wall_ms / 1000) }, &local))
                (void)strftime(since, sizeof(since), "%F %R %Z", &local);
        (void)snprintf(line, sizeof(line), "%s", item->problem->command);
        sanitize_text(line);
        text_add(text, NEWS_TEXT_BYTES, "  Since: %s\n  Next step: %s\n", since, line);
}

/* N3: root's problems have a limit of their own. They come first, because a chat may cut the text. */
static void write_items(const struct news *news, bool of_users, char *text)
{
        size_t count = 0;

        for (enum news_change change = NEWS_BEGAN; change < NEWS_CHANGES; change++)
                for (const struct news_item *item = news->items; item < news->items + news->count; item++)
                        if (item->change == change && item->is_of_user == of_users && ++count <= NEWS_NAMED_MAX)
                                write_item(news, item, text);
        if (count > NEWS_NAMED_MAX)
                text_add(text, NEWS_TEXT_BYTES, "And %zu more%s.\n", count - NEWS_NAMED_MAX,
                         of_users ? " about jobs of users" : "");
}

void news_write(const struct news *news, const char *host, struct message *ret_message)
{
        char *text = ret_message->text;
        /* The end of an outage knows nothing of the other problems that were told. */
        bool is_all_over = news->problems->count == 0 && news->counts[NEWS_OVER] == news->told.count &&
                           news->told.all->topic != TOPIC_MAJORITY;

        assert(news->count > 0);
        write_subject(news, ret_message->subject);
        *text = 0;
        write_items(news, false, text);
        write_items(news, true, text);
        text_add(text, NEWS_TEXT_BYTES, "\n%sSent by %s. The whole list: dlockctl status --problems",
                 is_all_over ? "No problem is left.\n" : "", host);
}
