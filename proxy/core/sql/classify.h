/* What a piece of SQL text does, by its tokens. Pure; allocates nothing; well under a microsecond for usual statements.
 *
 * The promise is one-sided: CLASS_READ is said only of text that certainly reads and nothing else, so that it can run on
 * any replica. Everything else, whatever cannot be told included, is for the primary. What a name runs without showing
 * it (views, policies, casts, domains) comes from the catalog. A function that is declared stable may write in a way that its
 * body does not show; a replica refuses that, and the statement runs again on the primary. */
#ifndef TANIST_CORE_CLASSIFY_H
#define TANIST_CORE_CLASSIFY_H

#include <stdint.h>

#include "replication/base/str.h"
#include "catalog.h"
#include "table_map.h"
#include "lex_syntax.h"

/* Bits, over all statements of the text. CLASS_READ is set only if every statement is a read, and then alone; so
 * `bits == CLASS_READ` is the test for a replica. */
enum class_bits {
    CLASS_READ = 1 << 0,
    CLASS_WRITE = 1 << 1,
    CLASS_UNKNOWN = 1 << 2,  /* to the primary; may have written */
    CLASS_TX_BEGIN = 1 << 3, /* BEGIN, START TRANSACTION: see tx */
    CLASS_TX_COMMIT =
        1 << 4, /* COMMIT, END; with CLASS_WRITE: PREPARE TRANSACTION, which leaves it too */
    CLASS_TX_ROLLBACK = 1 << 5,  /* ROLLBACK, ABORT */
    CLASS_TX_SAVEPOINT = 1 << 6, /* SAVEPOINT, RELEASE, ROLLBACK TO */
    CLASS_SESSION =
        1 << 7, /* SET, RESET, DISCARD, LISTEN, PREPARE, ...: session state; see touches */
    /* Among them are all that may be run in a transaction that has failed. */
    CLASS_TX_EXIT = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK | CLASS_TX_SAVEPOINT,
    CLASS_TX = CLASS_TX_BEGIN | CLASS_TX_EXIT,
};

/* What of the session it may change: afterwards the server is asked what is so. One-sided: a bit too many costs a small
 * query, a bit too few would let one session see another's state. */
enum classify_touch {
    TOUCH_SETTINGS = 1 << 0, /* SET, RESET, SET ROLE, set_config(): see settings */
    TOUCH_LOCAL = 1 << 1,    /* SET LOCAL of a custom setting: its name stays known afterwards */
    TOUCH_TEMP = 1 << 2,     /* temporary objects */
    TOUCH_LOCKS = 1 << 3,    /* session-level advisory locks */
    TOUCH_CURSORS = 1 << 4,  /* WITH HOLD */
    TOUCH_LISTEN = 1 << 5,
    TOUCH_PREPARED = 1 << 6, /* SQL-level PREPARE, DEALLOCATE */
    TOUCH_LOAD = 1 << 7,
    TOUCH_SEED = 1 << 8, /* setseed(), SET SEED */
    TOUCH_FUNCTION =
        1 << 9, /* a function that may keep something in the server that nobody can ask for */
    TOUCH_EXECUTE = 1 << 10, /* EXECUTE: whatever the statements that the session prepared do */
    TOUCH_SEQUENCE =
        1 << 11,           /* asks for currval() or lastval(): needs the server of the nextval() */
    TOUCH_NAMES = 1 << 12, /* looks at pg_prepared_statements: all names that the session has */
    TOUCH_CUSTOM =
        1 << 13, /* asks whether a custom setting is there: its server must not know more than it */
    /* Asks for a setting that may exist only after its module is loaded: see modules. */
    TOUCH_MODULE = 1 << 14,
    /* Only among releases: the text discards cached plans. */
    TOUCH_PLANS = 1 << 15,
    TOUCH_ANY =
        TOUCH_SETTINGS | TOUCH_TEMP | TOUCH_LOCKS | TOUCH_CURSORS | TOUCH_LISTEN | TOUCH_PREPARED,
};

/* What else is known of a text. */
enum classify_fact {
    FACT_NODAL =
        1
        << 0, /* on another node it may give another answer, or have another effect, without an error */
    FACT_TELLS_TIME = 1 << 1,   /* shows when its transaction began: now(), CURRENT_DATE */
    FACT_BY_PATH = 1 << 2,      /* with another search_path it could be something else */
    FACT_BY_VALUE = 1 << 3,     /* with another string in it, too */
    FACT_ALL_SETTINGS = 1 << 4, /* may change others than those named, or back to a default */
    FACT_LATER = 1 << 5,  /* the name of a setting comes as a value: set_config($1, $2, false) */
    FACT_RESETS = 1 << 6, /* one goes back to a default, as far as the text tells */
    FACT_RESETS_ROLE = 1 << 7,     /* the role, too, which RESET ALL leaves alone */
    FACT_SYNC_COMMIT = 1 << 8,     /* may change synchronous_commit: see commit */
    FACT_SET_TRANSACTION = 1 << 9, /* has SET TRANSACTION: see tx */
    FACT_DISCARDS_ALL = 1 << 10,   /* DISCARD ALL, alone */
    FACT_DROPS_PREPARED =
        1 << 11, /* DEALLOCATE ALL, DISCARD ALL: the server forgets protocol-level statements too */
    FACT_DEALLOCATES = 1 << 12,   /* DEALLOCATE of a name: see prepared */
    FACT_MORE_PREPARED = 1 << 13, /* several statements name prepared ones */
    /* Names a function of session-level advisory locks, or reaches code that does. TOUCH_LOCKS alone may be a guess. */
    FACT_LOCKS = 1 << 14,
    /* The text reaches a user's IMMUTABLE function, so a cached plan may hold a session's value. */
    FACT_FOLDS_SESSION = 1 << 15,
    /* Code may set a custom setting whose name is neither in `settings` nor in the catalog. */
    FACT_UNNAMED_SETTING = 1 << 16,
    FACTS_OF_READS = FACT_NODAL | FACT_TELLS_TIME | FACT_BY_PATH | FACT_BY_VALUE |
                     FACT_FOLDS_SESSION | FACT_UNNAMED_SETTING,
    /* A statement is a COPY. This need not be said of one that only reads. */
    FACT_COPIES = 1 << 17,
    FACT_NEXT = 1 << 18 /* from here on, others may add theirs */
};

enum { CLASSIFY_SETTINGS_MAX = 4 };

/* Why it is not a read; of the first statement that is not one. */
enum classify_reason {
    REASON_NONE = 0,          /* it is a read, or empty */
    REASON_DML,               /* INSERT, UPDATE, DELETE, MERGE, also within WITH */
    REASON_LOCKING,           /* FOR UPDATE and the like */
    REASON_INTO,              /* SELECT INTO */
    REASON_VOLATILE_FUNCTION, /* token is its name */
    REASON_UNKNOWN_FUNCTION,  /* token is its name; not in the catalog */
    REASON_OPERATOR,          /* token is it; or LIKE and the like */
    REASON_HIDDEN,            /* what no text shows is volatile: a cast, a comparison */
    REASON_PRIMARY_RELATION,  /* token is the name of a relation to be read on the primary */
    REASON_NAME,              /* a name that cannot be compared: U&"", doubled quotes, too long */
    REASON_TEMP,              /* pg_temp, temporary objects */
    REASON_COPY,              /* COPY FROM, or TO something that is not STDOUT */
    REASON_UTILITY,           /* any other command; token is its first word */
    REASON_TRANSACTION,       /* transaction control */
    REASON_SESSION,           /* SET, SHOW, LISTEN, ... */
    REASON_CURSOR,            /* DECLARE, FETCH, MOVE, CLOSE */
    REASON_PREPARED,          /* SQL-level PREPARE, EXECUTE, DEALLOCATE */
    REASON_SYNTAX,            /* not well-formed enough to be sure */
    REASON_LEX_ERROR,
    REASON_NO_CATALOG, /* the database's names are not loaded yet */
    REASON_NR
};

enum classify_access { ACCESS_UNSPECIFIED = 0, ACCESS_READ_ONLY, ACCESS_READ_WRITE };
enum classify_isolation {
    ISOLATION_UNSPECIFIED = 0,
    ISOLATION_READ_COMMITTED, /* READ UNCOMMITTED is the same in PostgreSQL */
    ISOLATION_REPEATABLE_READ,
    ISOLATION_SERIALIZABLE, /* a hot standby refuses it */
};

/* Of the last BEGIN, START TRANSACTION or SET TRANSACTION of the text. */
struct classify_tx {
    enum classify_access access;
    enum classify_isolation isolation;
    bool deferrable;
    bool chain; /* COMMIT or ROLLBACK AND CHAIN: a new transaction follows at once */
};

/* The state of the transaction block after some statements, if they all succeed. */
enum classify_block {
    BLOCK_UNCHANGED = 0,
    BLOCK_OPEN,
    BLOCK_ENDED,
    /* Further statements follow the end of the block, and are committed as a transaction of their
     * own. */
    BLOCK_LEFT
};

/* Returns the state after two runs of statements, which by themselves give `before` and `next`. */
static inline enum classify_block classify_block_after(enum classify_block before,
                                                       enum classify_block next)
{
    return next != BLOCK_UNCHANGED ? next : before == BLOCK_ENDED ? BLOCK_LEFT : before;
}

/* What a text does to synchronous_commit; the higher counts. A name that no text shows (set_config($1, $2, true)) and what
 * functions do within is not seen. */
enum classify_commit {
    COMMIT_KEPT = 0,
    COMMIT_RAISED, /* to `on` or remote_apply, or to the default */
    COMMIT_LATER,  /* below `on`, for others: ALTER ROLE ... SET, CREATE FUNCTION ... SET */
    COMMIT_MAYBE,  /* named, and the value is not known: the body of a DO */
    COMMIT_LOWERED /* to local, remote_write or off */
};
/* What a value of synchronous_commit is: COMMIT_RAISED, COMMIT_LOWERED, or COMMIT_MAYBE if it is none. */
enum classify_commit classify_commit_value(struct slice value);
/* Returns the level that a valid value of default_transaction_isolation names. */
enum classify_isolation classify_isolation_value(struct slice value);

/* What the catalog does not know yet when the statement is done. */
enum classify_defines {
    DEFINES_NAMES = 1,    /* functions, relations or types may mean something else */
    DEFINES_CODE = 2,     /* and statements run code that may change the session */
    DEFINES_DATABASE = 4, /* a database as a whole: dbcommand.h may know more */
    DEFINES_DEFAULTS = 8, /* ALTER ROLE, DATABASE or SYSTEM: what new sessions begin with */
    DEFINES_NUMBERS = 16, /* any other command: statistics, say. Said by whoever runs the text */
    DEFINES_SETTER = 32   /* code that sets a custom setting. Only named_settings.c finds this */
};

struct classify_opts {
    enum lex_syntax syntax;
    struct slice path; /* the session's search_path, as the server spells it; empty: not known */
    const struct catalog *
        override; /* read_functions and write_functions of the settings; asked first; may be NULL */
    /* For the footprint; may be NULL. */
    const struct table_map *tables;
};

struct classification {
    unsigned bits;         /* enum class_bits */
    unsigned n_statements; /* not counting empty ones */
    unsigned
        each; /* the same bits, of each statement by itself: they may read and end a transaction */
    unsigned first;    /* those of the first statement */
    unsigned facts;    /* enum classify_fact, of all statements */
    unsigned touches;  /* enum classify_touch */
    unsigned releases; /* of the same, what it may end: worth a look only if the session has such */
    /* Names of the settings it may change, and of custom ones that it asks for; borrowed from the text, as plain names (letters, digits, dots). */
    struct slice settings[CLASSIFY_SETTINGS_MAX];
    uint8_t n_settings;
    /* With TOUCH_MODULE: the text from the first to the last name of such a setting; borrowed. */
    struct slice modules;
    enum classify_reason reason;
    struct slice token; /* what decided it, borrowed from the text; may be empty */
    struct classify_tx tx;
    struct footprint footprint;
    bool empty; /* no statement at all: comments, white space, semicolons */
    /* It reaches a function of catalog_names_uses_session. `touches` lacks those whose effect
     * ends with the transaction. */
    bool calls_session_function;
    /* It has an INSERT without RETURNING, or a query calls nextval(), so lastval() may follow. */
    bool draws_number;
    bool shows; /* a statement is a SHOW */
    /* PREPARE, EXECUTE and DEALLOCATE: the name, as it is written; of the last such statement. */
    struct slice prepared;
    uint8_t defines; /* enum classify_defines */
    uint8_t block;   /* enum classify_block */
    enum classify_commit commit;
    struct slice hint; /* text of a comment hint, after "tanist:"; borrowed */
    uint64_t
        shape; /* a hash that texts share which differ only in values (classify_memo.h); 0: not known */
};

/* cat may be NULL (then nothing is a read), opts too (then the defaults). Always fills *out. */
void classify_sql(struct slice sql, const struct catalog *cat, const struct classify_opts *opts,
                  struct classification *out);

/* Adds to *k what it means to reach code with these effects (enum effect). The caller decides
 * whether the text is still a read. */
void classify_add_effects(struct classification *k, unsigned effects);

/* Returns true if the text may change or use the state of its session or transaction. No hint makes
 * it a read then. */
bool classify_uses_session(const struct classification *k);

/* Adds what a parameter of the type with this OID means to *k, the result of classify_sql with the same catalog: a Parse message
 * can name a type that its text does not. cat may be NULL. */
void classify_parameter(const struct catalog *cat, uint32_t type, struct classification *k);

const char *classify_reason_name(enum classify_reason r); /* short token: "volatile-function" */
const char *
classify_reason_text(enum classify_reason r); /* for people: "calls a volatile function" */

#endif
