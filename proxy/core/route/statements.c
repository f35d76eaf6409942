#include "statements.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/fnv.h"
#include "proxy/core/sql/classify_memo.h"
#include "proxy/core/sql/sqlnorm.h"

static size_t set_of(uint64_t key)
{
    return (key ^ key >> 32) % STATEMENTS_SETS;
}

/* -1: it is not there. */
static int way_of(const struct statements *s, size_t set, uint64_t key)
{
    for (int way = 0; way < STATEMENTS_WAYS; way++)
        if (s->keys[set][way] == key)
            return way;
    return -1;
}

static int oldest(const struct statements *s, size_t set)
{
    int way = 0;
    for (int i = 1; i < STATEMENTS_WAYS; i++)
        if (s->used[set][i] < s->used[set][way])
            way = i;
    return way;
}

/* FNV-1a. */
uint64_t statements_id(struct slice sql, enum lex_syntax syntax)
{
    char text[STATEMENT_ID_TEXT_MAX];
    size_t n = sqlnorm(sql, syntax, text, sizeof(text));
    while (n > 0 && (text[n - 1] == ';' || text[n - 1] == ' '))
        n--;
    return fnv64((struct slice){text, n});
}

uint64_t statements_shape(struct slice sql, enum lex_syntax syntax)
{
    const uint64_t shape = memo_shape_hash(sql);
    return shape ? shape : statements_id(sql, syntax) | 1;
}

static void note_class(struct statement *row, const struct classification *k)
{
    row->cls = k ? (uint8_t)k->reason : REASON_NONE;
    row->learned = k && k->reason == REASON_NONE && k->bits == CLASS_UNKNOWN;
    if (row->cls == REASON_NONE || row->cls == REASON_DML)
        return;
    row->required = primary_is_required(k);
    const size_t n = primary_token_is_name(k) && k->token.n < sizeof(row->token) ? k->token.n : 0;
    if (n > 0)
        memcpy(row->token, k->token.p, n);
    row->token[n] = '\0';
}

uint64_t statements_find(struct statements *s, uint64_t shape, const struct statement_source *from)
{
    const uint64_t mixed =
        (shape ? shape : statements_shape(from->sql, from->syntax)) ^ from->owner;
    const uint64_t key = mixed ? mixed : 1;
    const size_t set = set_of(key);
    int way = way_of(s, set, key);
    if (way < 0) {
        way = oldest(s, set);
        struct statement *row = &s->rows[set][way];
        memset(row, 0, sizeof(*row));
        s->keys[set][way] = key;
        row->id = statements_id(from->sql, from->syntax);
        str_copy(row->database, sizeof(row->database), from->database);
        str_copy(row->user, sizeof(row->user), from->user);
        sqlnorm_shorten(from->sql, from->syntax, row->text, sizeof(row->text));
    }
    s->used[set][way] = ++s->uses;
    note_class(&s->rows[set][way], from->classification);
    return key;
}

void statements_count(struct statements *s, uint64_t key, const struct statement_run *run)
{
    const size_t set = set_of(key);
    const int way = key ? way_of(s, set, key) : -1;
    if (way < 0)
        return;
    struct statement *row = &s->rows[set][way];
    row->calls += run->calls;
    row->errors += run->failed;
    row->rows += run->rows;
    row->on_primary += run->on_primary ? run->calls : 0;
    row->time_us += run->time_us;
    row->longest_us = run->time_us > row->longest_us ? run->time_us : row->longest_us;
    row->wait_us += run->wait_us;
    if (!run->on_primary)
        return;
    row->why = run->why;
    row->why.cls = run->read ? REASON_NONE : row->cls;
    row->why.required = row->required;
    if (UNLIKELY(row->learned))
        row->why.context = PRIMARY_LEARNED;
}

const struct statement *statements_get(const struct statements *s, uint64_t key)
{
    const int way = key ? way_of(s, set_of(key), key) : -1;
    return way < 0 ? NULL : &s->rows[set_of(key)][way];
}

struct share_history *statements_sharing(struct statements *s, uint64_t key)
{
    const int way = key ? way_of(s, set_of(key), key) : -1;
    return way < 0 ? NULL : &s->rows[set_of(key)][way].sharing;
}

struct gate_history *statements_gate(struct statements *s, uint64_t key)
{
    const int way = key ? way_of(s, set_of(key), key) : -1;
    return way < 0 ? NULL : &s->rows[set_of(key)][way].gate;
}
