/* What to do with a Parse, Bind, Describe or Close of a prepared statement, so that a session gets PostgreSQL's own answers from
 * whichever server connection it has. Pure; session/rewrite.c gathers the facts and carries the plan out.
 *
 * A statement that Parse made has a name of tanist's on a server, and sessions share it (pool/prepared.h). One that PREPARE made
 * has its own name there (session/prepared/sql_names.c). */
#ifndef TANIST_CORE_NAME_PLAN_H
#define TANIST_CORE_NAME_PLAN_H

enum name_request { NAME_PARSE = 0, NAME_BIND, NAME_DESCRIBE, NAME_CLOSE, NAME_REQUEST_NR };

/* What the name in the message is to the session. */
enum name_meaning {
    NAME_UNNAMED = 0, /* the empty name */
    NAME_PARSED,      /* a statement that Parse made */
    NAME_MADE,        /* a statement that PREPARE made */
    NAME_UNKNOWN,
    NAME_MEANING_NR
};

/* What the server connection has. */
enum name_held {
    HELD_NOTHING = 0,
    /* The session's statement. For NAME_UNKNOWN: some statement of that name, or perhaps one. */
    HELD_STATEMENT,
    /* NAME_PARSED: the text was prepared again, and returns something else than the client has received. */
    HELD_CHANGED,
    HELD_NR
};

struct name_facts {
    enum name_request request;
    enum name_meaning meaning;
    enum name_held held;
    /* The name begins like those that tanist gives. */
    bool reserved;
    /* A PREPARE of the open transaction may have made the name; only the server knows. */
    bool maybe_made;
    /* Parse of a new name: it would exceed max_prepared_memory. */
    bool over_limit;
    /* NAME_PARSED: what the statement returns is known. */
    bool described;
    /* A Describe of tanist's is unanswered. */
    bool describing;
};

enum name_plan {
    /* The message goes as it is: */
    PLAN_PASS = 0,
    PLAN_SET_UNNAMED,     /* and replaces or drops the unnamed statement */
    PLAN_RESTORE_UNNAMED, /* behind a Parse or Close that gives the server the session's */
    PLAN_CLOSE_MADE,      /* and drops the name in the session and on the server */

    /* It goes under another name: */
    PLAN_ADD,       /* one that is new on the server; the session gets the statement */
    PLAN_PROBE,     /* the same, and the server is asked whether the client's name is taken */
    PLAN_DUPLICATE, /* one that is taken, so that the server refuses it */
    PLAN_RENAME,    /* the one that the statement has there */
    PLAN_PREPARE,   /* the same, behind a Parse of it */
    PLAN_HIDE, /* one that nobody has, since the client's could find another session's statement */

    /* It is tried again when the server has described a statement: */
    PLAN_VERIFY, /* this one, which is prepared now */
    PLAN_WAIT,

    /* It is not sent: */
    PLAN_CLOSE_LOCALLY, /* the session drops the name, if it has it; the server keeps the statement */
    PLAN_REFUSE_CHANGED,
    PLAN_REFUSE_MEMORY,
    PLAN_NR
};

/* Returns the plan for one message. */
enum name_plan name_plan_of(const struct name_facts *f);

#endif
