/* The requests and answers of etcd's key-value API, by which members agree. Keys change only in transactions that compare before
 * they write, and are relative to the cluster's prefix. replication/etcd/etcd.h carries them out, or the simulator does. */
#ifndef TANIST_CORE_KV_H
#define TANIST_CORE_KV_H

#include <stdint.h>

enum {
    KV_KEY_MAX = 96,
    KV_VALUE_MAX = 20000,
    KV_OPS_MAX = 7,
    KV_ETCDS_MAX = 9, /* that of [coordination], and those of the sites */
    KV_WHY_MAX = 400,
    KV_ROWS_MAX = 80 /* more keys than a cluster has (COORD_MEMBERS_MAX) */
};

struct kv_compare {
    char key[KV_KEY_MAX];
    int64_t revision; /* of its last change; 0: it must not exist */
};

struct kv_change {
    char key[KV_KEY_MAX];
    /* Borrowed until it is sent. NULL deletes the key, or all keys below one that ends with a slash. */
    const char *value;
};

/* A transaction makes all its changes at once if all comparisons hold, and otherwise none. Either way the answer shows all keys of
 * the cluster as they are right after it. Without comparisons and changes it is a read. */
struct kv_txn {
    int n_compares, n_changes;
    struct kv_compare compares[KV_OPS_MAX];
    struct kv_change changes[KV_OPS_MAX];
    /* NULL, or the only key that the answer to a read has to show. */
    const char *only;
};

enum kv_outcome {
    KV_DONE = 1, /* every comparison held, every change is made */
    KV_REFUSED,  /* a comparison failed, and nothing was changed */
    KV_UNKNOWN   /* no answer that counts: the changes may have been made, or may be made yet */
};

struct kv_row {
    const char *key, *value; /* borrowed for the call */
    int64_t revision;
};

struct kv_answer {
    enum kv_outcome outcome;
    uint64_t etcd_id; /* the ID of the etcd cluster that answered */
    int64_t revision; /* etcd's revision at this answer, which never decreases */
    int n_rows;       /* 0 with KV_UNKNOWN */
    struct kv_row rows[KV_ROWS_MAX];
    char why[KV_WHY_MAX]; /* with KV_UNKNOWN: the error message */
};

/* A watch reports a change. `written` has the keys that were written, and only its rows are set. It is NULL after any other change,
 * and when one may have been missed. */
typedef void (*kv_watch_cb)(void *arg, const struct kv_answer *written);

/* Makes t a read of all keys. */
void kv_begin(struct kv_txn *t);
/* Add a comparison or a change to t, which must have room. */
void kv_compare(struct kv_txn *t, const char *key, int64_t revision);
void kv_change(struct kv_txn *t, const char *key, const char *value);
/* Returns true if t may be sent twice: it changes nothing, or it writes a key that it compares, so that at most one copy is done. */
bool kv_is_repeatable(const struct kv_txn *t);
/* Returns the row of that key (borrowed), or NULL. */
const struct kv_row *kv_find(const struct kv_answer *a, const char *key);

#endif
