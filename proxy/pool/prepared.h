/* Virtual prepared statements. One worker's objects, its thread only; a server's set moves with it.
 *
 * struct pstmt is a text with its parameter types, shared by all sessions of a worker; unused ones stay cached up to a bound,
 * with their classification.
 *
 * A client's Parse is always done by a server, in place and at its time, because what a text means depends on the catalog
 * and the settings of that moment. What came out (core/session/signature.h) decides whether it is the same as a statement that the
 * server has already: then they share that one from now on. The meaning of a name, its `sid`, is made of the text, of the
 * settings that count at analysis, and of the signature; servers that lack it prepare the text again and compare. If the
 * result differs by then, PostgreSQL would have said so too, and so do we. */
#ifndef TANIST_POOL_PREPARED_H
#define TANIST_POOL_PREPARED_H

#include <stdint.h>
#include <uthash.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/list.h"
#include "replication/base/str.h"
#include "proxy/core/sql/classify.h"
#include "proxy/core/sql/literals.h"
#include "proxy/context/worker_parts.h"
#include "proxy/core/sql/lex_syntax.h"

enum {
    PSTMT_CACHE_MAX = 4096,
    PSTMT_CACHE_BYTES_MAX = 16 * 1024 * 1024, /* of those that nobody uses */
    PSTMT_SESSION_PART = 8,                   /* of all texts' memory, for one session */
    PSTMT_NAME_MAX = 32,
    NAMED_TAKES_MAX = 1024, /* bytes of a ParameterDescription */
    NAMED_LEN_MAX = 63      /* PostgreSQL looks at no more bytes of a name (NAMEDATALEN - 1) */
};

#define PSTMT_NAME_PREFIX "tanist_"
/* Statements on a server have this mark and a hexadecimal number. No bare identifier has it. */
#define PSTMT_NAME_MARK    PSTMT_NAME_PREFIX "~"
#define PSTMT_NAME_UNKNOWN PSTMT_NAME_MARK "0" /* never prepared */

struct pstmt_cache;

struct pstmt {
    UT_hash_handle hh;
    uint64_t id; /* of text and types; the key */
    struct pstmt_cache *cache;
    struct list_node unused; /* linked while refs == 0 */
    uint32_t refs;
    uint64_t
        classified_by; /* what cls was made with: memo_key, and the search_path if it matters */
    struct classification cls; /* its slices point into sql */
    usec_t learned_until;      /* a replica refused it: not a read up to then */
    enum lex_syntax syntax;
    uint8_t literals; /* of pstmt_literals; 0: not asked yet */
    uint16_t n_types;
    uint32_t sql_len;
    char sql[]; /* text, NUL, then n_types big-endian OIDs */
};

void pstmt_cache_init(struct pstmt_cache *c);
void pstmt_cache_fini(struct pstmt_cache *c);

/* With a reference for the caller; NULL without memory. */
struct pstmt *pstmt_get(struct pstmt_cache *c, struct slice sql, const uint8_t *types,
                        uint16_t n_types, enum lex_syntax syntax) MUST_CHECK;
struct pstmt *pstmt_ref(struct pstmt *p);
void pstmt_rests(struct pstmt *p); /* for pstmt_unref */
/* NULL is fine. */
static ALWAYS_INLINE void pstmt_unref(struct pstmt *p)
{
    BUG_ON(p && p->refs == 0);
    if (p && --p->refs == 0)
        pstmt_rests(p);
}

/* Makes *at refer to p, with a reference of its own, and drops the one that it had. Both may be NULL. */
static inline void pstmt_assign(struct pstmt **at, struct pstmt *p)
{
    struct pstmt *old = *at;
    if (old == p)
        return;
    *at = p ? pstmt_ref(p) : NULL;
    pstmt_unref(old);
}

/* Returns bits of enum literals for the text. */
unsigned pstmt_literals(struct pstmt *p);

struct named_map;
/* May a session that has these names prepare len bytes more, when all texts of the worker's sessions may take max? One session
 * gets a part of it at most; once all of it is taken, each still gets its even share. */
bool pstmt_has_room(const struct pstmt_cache *c, const struct named_map *own, size_t len,
                    size_t max, size_t sessions) MUST_CHECK;

static inline const uint8_t *pstmt_types(const struct pstmt *p)
{
    return (const uint8_t *)p->sql + p->sql_len + 1;
}
static inline size_t pstmt_size(const struct pstmt *p)
{
    return sizeof(*p) + p->sql_len + 1 + 4u * p->n_types;
}

/* A client's name for a statement. Counted, because a Parse in flight may outlive a Close. */
struct named {
    UT_hash_handle hh;
    struct pstmt *stmt;
    uint64_t batch_no; /* the batch whose Parse made it */
    uint64_t sid;      /* what servers know it as; of a PREPARE: how much DDL went before */
    uint64_t making;   /* the sid under which a server prepares it at this moment */
    uint64_t settings; /* what of the session's settings counted when it was parsed */
    uint64_t encoding; /* a hash of its client_encoding; 0: not known */
    uint64_t sig;      /* of its first analysis; 0: not known yet */
    bool own;          /* not to be shared: nobody knows the settings that it was parsed under */
    bool changed;      /* prepared again (as making), it came out different */
    bool failed;       /* its Parse did not happen */
    uint32_t refs;
    bool in_map;
    uint8_t *
        takes; /* the ParameterDescription that its client was or will be told, if it is short; owned */
    uint32_t refusal_n;
    uint8_t *refusal; /* ErrorResponse of the server that could not prepare it last; owned */
    char name[];
};

/* All of a session. */
struct named_map {
    struct named *all;
    size_t bytes; /* with their statements, shared or not */
};

/* Replaces nothing: the name must be new. NULL without memory. Takes a reference on stmt. */
struct named *named_add(struct named_map *map, struct slice name, struct pstmt *stmt) MUST_CHECK;
/* One that is in no session: to remember a name that a client gave. With a reference. */
struct named *named_loose(struct slice name) MUST_CHECK;
struct named *named_find(const struct named_map *map, struct slice name);
void named_remove(struct named_map *map, struct named *n);
/* The Close was not done after all: back into the map, in place of one that came later. */
void named_restore(struct named_map *map, struct named *n);
/* Those that batch no and later ones made: they run again, and make them again. */
void named_forget_since(struct named_map *map, uint64_t no);
void named_clear(struct named_map *map);
void named_swap(struct named_map *a, struct named_map *b);
/* Keeps the body of its ParameterDescription, unless it is long. */
void named_takes(struct named *n, const uint8_t *body, size_t len);
/* Keeps the ErrorResponse of a server that could not prepare it; without memory, none. */
void named_refused(struct named *n, const uint8_t *msg, size_t len);
void named_ref(struct named *n);
void named_unref(struct named *n);

/* What one server has prepared, least recently used first. */
struct sstmt {
    UT_hash_handle hh;
    uint64_t id; /* a sid */
    uint64_t no; /* of its name on the server */
    struct list_node lru;
};

struct sstmt_set {
    struct sstmt *all;
    struct list lru;
    uint64_t last_no;
};

void sstmt_init(struct sstmt_set *s);
struct sstmt *sstmt_find(struct sstmt_set *s, uint64_t id);
/* Makes e the most recently used one. */
void sstmt_touch(struct sstmt_set *s, struct sstmt *e);
struct sstmt *sstmt_use(struct sstmt_set *s, uint64_t id); /* finds and touches it */
/* A new one, with a name that the server has not seen. NULL without memory. */
struct sstmt *sstmt_add(struct sstmt_set *s, uint64_t id) MUST_CHECK;
/* It is known by another id from now on, which nobody else has. */
void sstmt_rename(struct sstmt_set *s, struct sstmt *e, uint64_t id);
/* Nobody needs it: the next to go. */
void sstmt_age(struct sstmt_set *s, struct sstmt *e);
void sstmt_forget(struct sstmt_set *s, uint64_t id);
/* The least recently used one, out of the set, when there is no room for one more; NULL otherwise. The caller closes it on
 * the server and frees it, or gives it back if the server did not do that. */
struct sstmt *sstmt_evict(struct sstmt_set *s, size_t max);
void sstmt_put_back(struct sstmt_set *s, struct sstmt *e);
void sstmt_clear(struct sstmt_set *s);
/* The name on the server: PSTMT_NAME_MARK and the number. */
void sstmt_name(const struct sstmt *e, char out[PSTMT_NAME_MAX]);

/* The names that a server has as SQL knows them, each with what it stands for (sql_names.c). Few, or none. */
enum {
    SQLNAME_DOUBTFUL = 0, /* not there, unless SQL has made it since */
    SQLNAME_LEFT = 1      /* what it was is there yet, whoever's that is */
};

struct sqlname {
    uint64_t id;
    char name[NAMED_LEN_MAX + 1];
};

struct sqlname_set {
    struct sqlname *e;
    unsigned n, cap;
};

enum { SQLNAMES_MAX = 2048 };

const struct sqlname *sqlname_find(const struct sqlname_set *s, const char *name);
/* A new one. False: no memory, or too many. */
bool sqlname_add(struct sqlname_set *s, const char *name, uint64_t id) MUST_CHECK;
void sqlname_remove(struct sqlname_set *s, const char *name);
void sqlname_clear(struct sqlname_set *s);
void sqlname_swap(struct sqlname_set *a, struct sqlname_set *b);
void sqlname_fini(struct sqlname_set *s);

#endif
