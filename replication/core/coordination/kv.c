#include "kv.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

void kv_compare(struct kv_txn *t, const char *key, int64_t revision)
{
    BUG_ON(t->n_compares == KV_OPS_MAX);
    struct kv_compare *r = &t->compares[t->n_compares++];
    (void)str_copy(r->key, sizeof(r->key), key);
    r->revision = revision;
}

void kv_change(struct kv_txn *t, const char *key, const char *value)
{
    BUG_ON(t->n_changes == KV_OPS_MAX);
    struct kv_change *r = &t->changes[t->n_changes++];
    (void)str_copy(r->key, sizeof(r->key), key);
    r->value = value;
}

bool kv_is_repeatable(const struct kv_txn *t)
{
    BUG_ON(t->n_changes > KV_OPS_MAX || t->n_compares > KV_OPS_MAX);
    for (int i = 0; i < t->n_changes; i++)
        for (int k = 0; k < t->n_compares; k++)
            if (strcmp(t->changes[i].key, t->compares[k].key) == 0 &&
                (t->changes[i].value || t->compares[k].revision))
                return true;
    return t->n_changes == 0;
}

const struct kv_row *kv_find(const struct kv_answer *a, const char *key)
{
    for (int i = 0; i < a->n_rows; i++)
        if (strcmp(a->rows[i].key, key) == 0)
            return &a->rows[i];
    return NULL;
}

void kv_begin(struct kv_txn *t)
{
    t->n_compares = t->n_changes = 0;
    t->only = NULL;
}
