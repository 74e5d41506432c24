/* store_model.h - what a store should hold after random writes, kept a second time without SQLite. */
#pragma once

#include "store/store.h"

enum { MODEL_TABLES = RAFT_TABLE_SHARE, MODEL_KEYS = 3, MODEL_ENTRIES = 2048 };

/* The columns change independently of each other, so that a write can differ from its row in any one of them. */
struct model_row {
        bool exists;
        unsigned label, number, body;
};

/* A plain value, which may be copied. */
struct model {
        struct store_identity identity;
        struct raft_hard_state hard;
        struct raft_base base; /* without its pointer */
        uint8_t configuration[4];
        struct model_row rows[MODEL_TABLES][MODEL_KEYS];
        uint64_t log_first, log_last;
        struct {
                unsigned term, token;
        } entries[MODEL_ENTRIES]; /* by their index */
};

/* Of a new database. */
struct model model_new(const struct store_identity *identity);

/* Makes one random change, in the model and in the store. Returns the token of the write that completes it. */
uint64_t model_change(struct model *model, struct store *store, unsigned *dice);
/* The same with one batch that has all parts. It truncates only if the log has entries after the base snapshot. */
uint64_t model_change_all(struct model *model, struct store *store, unsigned *dice);

/* These two tell all that a node gets at its start, in the same words. The caller frees the text. */
char *model_tell(const struct model *model);
char *model_tell_loaded(struct store *store);
