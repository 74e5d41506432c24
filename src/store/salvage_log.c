/* salvage_log.c - finds the tail of a damaged log, and judges whether it is enough. */
#include "store/salvage_log.h"

#include "store/internal.h"
#include "store/salvage_table.h"

struct log_tail {
        struct log_chain oldest, newest; /* both are all zeros while the tail is empty */
        bool is_oldest_in_doubt; /* the row before the oldest has another next_term, so either may be outdated */
};

/* Steps to the next row of the log, verifies it, and describes it in *ret_row. Returns SQLITE_DONE at the end. */
static int read_log_row(struct salvage *salvage, sqlite3_stmt *statement, struct log_chain *ret_row)
{
        char reason[ROW_REASON_BYTES];
        const int rc = sqlite3_step(statement);

        if (rc != SQLITE_ROW)
                return rc;

        _cleanup_free_ struct raft_entry *entry = row_read_entry(statement, salvage->kinds, reason);

        /* Zeros mean that there is no previous row to compare with, so only the checksum is verified. */
        *ret_row = (struct log_chain){ 0 };
        return entry && verify_next_row(ret_row, statement, entry, reason) ? SQLITE_OK : SQLITE_CORRUPT;
}

/* --- backwards from the end --- */

static bool is_empty(const struct log_tail *tail)
{
        return tail->oldest.index == 0;
}

enum row_fit { ROW_FITS, ROW_LEAVES_GAP, ROW_CONTRADICTS };

/* Judges whether the row belongs directly before the tail. */
static enum row_fit judge_row(const struct log_chain *row, const struct log_tail *tail)
{
        /* The row that is read first must be the end of the log. */
        if (is_empty(tail))
                return row->next_term == 0 ? ROW_FITS : ROW_LEAVES_GAP;
        if (row->index + 1 != tail->oldest.index)
                return ROW_LEAVES_GAP;
        /* A row from an older dlockd allows no further check. */
        if (!row->has_checksum || !tail->oldest.has_checksum)
                return ROW_FITS;
        return row->next_term == tail->oldest.term ? ROW_FITS : ROW_CONTRADICTS;
}

/* Copies one more row, and puts it before the tail. */
static int extend_tail(struct salvage *salvage, const struct table_copy *copy, struct log_tail *tail)
{
        struct log_chain row = { 0 };
        int rc = read_log_row(salvage, copy->row, &row);

        if (rc != SQLITE_OK)
                return rc;
        switch (judge_row(&row, tail)) {
        case ROW_FITS:
                break;
        case ROW_LEAVES_GAP:
                return SQLITE_CORRUPT;
        case ROW_CONTRADICTS:
                tail->is_oldest_in_doubt = true;
                return SQLITE_CORRUPT;
        }

        rc = table_copy_insert(copy);
        if (rc != SQLITE_OK)
                return rc;
        if (is_empty(tail))
                tail->newest = row;
        tail->oldest = row;
        return SQLITE_OK;
}

/* Returns SQLITE_DONE if the tail is the whole log, and SQLITE_CORRUPT if it has stopped at damage. */
static int copy_tail(struct salvage *salvage, struct database *target, struct log_tail *tail)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = table_copy_begin(salvage, target, "log", "ORDER BY idx DESC", &copy);

        while (rc == SQLITE_OK)
                rc = extend_tail(salvage, &copy, tail);
        return rc;
}

static bool is_tail_enough(struct salvage *salvage, const struct log_tail *tail, bool has_met_damage, uint64_t base)
{
        const uint64_t first_trusted = tail->oldest.index + (tail->is_oldest_in_doubt ? 1 : 0);

        /* An empty tail is fine only if the log really is empty. */
        if (is_empty(tail))
                return !has_met_damage && salvage_has_sound_pages(salvage, "log");

        /* No entry may be missing after the base snapshot, and the log must not end before it. */
        if (first_trusted > base + 1 || tail->newest.index < base)
                return false;

        /* Its next_term of 0 has proved that the log ends with this row. */
        if (tail->newest.has_checksum)
                return true;

        /* A row from an older dlockd has no such proof, so SQLite must check that no damaged page hides later rows. */
        return salvage_has_sound_pages(salvage, "log");
}

/* --- forwards from the base snapshot --- */

static int copy_next_row(struct salvage *salvage, const struct table_copy *copy, uint64_t expected_index)
{
        struct log_chain row = { 0 };
        const int rc = read_log_row(salvage, copy->row, &row);

        if (rc != SQLITE_OK)
                return rc;
        if (row.index != expected_index)
                return SQLITE_CORRUPT;
        return table_copy_insert(copy);
}

/* Replaces the target's log by the entries after the base snapshot, up to the first damage. */
static int copy_log_after_base(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = database_run(target, STATEMENT_LOG_CLEAR);

        salvage->is_end_lost = true;
        if (rc == SQLITE_OK)
                rc = table_copy_begin(salvage, target, "log", "WHERE idx > ?1 ORDER BY idx", &copy);
        if (rc == SQLITE_OK)
                rc = sqlite3_bind_int64(copy.row, 1, (sqlite3_int64)base);
        for (uint64_t index = base + 1; rc == SQLITE_OK; index++)
                rc = copy_next_row(salvage, &copy, index);
        return rc == SQLITE_DONE || salvage_is_damage(rc) ? SQLITE_OK : rc;
}

int salvage_copy_log(struct salvage *salvage, struct database *target, uint64_t base)
{
        struct log_tail tail = { 0 };
        const int rc = copy_tail(salvage, target, &tail);
        const bool has_met_damage = salvage_is_damage(rc);

        if (rc != SQLITE_DONE && !has_met_damage)
                return rc;
        salvage->log_last = MAX(tail.newest.index, base);

        if (is_tail_enough(salvage, &tail, has_met_damage, base))
                return SQLITE_OK;
        if (salvage->rescues)
                return copy_log_after_base(salvage, target, base);
        return SQLITE_CORRUPT;
}
