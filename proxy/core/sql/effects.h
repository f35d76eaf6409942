/* What running a piece of code may do. Pure.
 *
 * Effects are found in the text of code (code_effects.h), propagate to all that can reach it
 * (graph/graph.h), and become part of a statement's classification (classify_effects.c).
 * An effect too many costs time. An effect too few changes an answer. */
#ifndef TANIST_CORE_EFFECTS_H
#define TANIST_CORE_EFFECTS_H

enum effect {
    /* The code must run on the primary. */
    EFFECT_PRIMARY = 1 << 0,
    /* A replica would give another answer, and no error. */
    EFFECT_NODAL = 1 << 1,
    /* The code may change any part of the session that a query can show: TOUCH_ANY. */
    EFFECT_SESSION = 1 << 2,
    /* It asks for a custom setting. */
    EFFECT_ASKS = 1 << 3,
    /* It shows when the transaction began. */
    EFFECT_TIME = 1 << 4,
    /* It may leave state in the backend that no query can find or copy, or tells the backend's pid. */
    EFFECT_PINS = 1 << 5,
    EFFECT_SEED = 1 << 6,
    EFFECT_LOAD = 1 << 7,
    /* It takes or releases a session-level advisory lock. */
    EFFECT_LOCKS = 1 << 8,
    /* It calls currval() or lastval(). */
    EFFECT_SEQUENCE = 1 << 9,
    /* It sets synchronous_commit. */
    EFFECT_SYNC_COMMIT = 1 << 10,
    /* It has a RESET. */
    EFFECT_RESETS = 1 << 11,
    /* It sets a custom setting for the session, and the catalog lacks the name. */
    EFFECT_UNNAMED_SETTING = 1 << 12,
    /* It runs DDL, as in enum classify_defines. */
    EFFECT_DEFINES_NAMES = 1 << 13,
    EFFECT_DEFINES_CODE = 1 << 14,
    EFFECT_DEFINES_DEFAULTS = 1 << 15,
    /* The planner may replace it by its value, which may depend on the session. */
    EFFECT_FOLDS = 1 << 16,
    /* It may lock a table against its readers. */
    EFFECT_EXCLUDES_READERS = 1 << 17,
    /* It makes, runs, drops or lists prepared statements. */
    EFFECT_PREPARED_NAMES = 1 << 18,
    /* It cannot be read: dynamic SQL, or another language. */
    EFFECT_OPAQUE = 1 << 19,
    /* It reads the system catalogs. */
    EFFECT_CATALOGS = 1 << 20,
    /* Its text shows that it uses the state of its session or transaction, so no setting or hint
     * makes it a read. EFFECT_SESSION alone may be a guess. */
    EFFECT_STATEFUL = 1 << 21,
    EFFECTS_NR = 22,
    EFFECTS_ALL = (1 << EFFECTS_NR) - 1,

    EFFECTS_OF_DDL = EFFECT_DEFINES_NAMES | EFFECT_DEFINES_CODE | EFFECT_DEFINES_DEFAULTS,
    /* These effects only choose the node, so they do not matter for a write. */
    EFFECTS_OF_ROUTING =
        EFFECT_PRIMARY | EFFECT_NODAL | EFFECT_TIME | EFFECT_CATALOGS | EFFECT_STATEFUL,
    /* Code that is seen to change its session has these. */
    EFFECTS_OF_CHANGE = EFFECT_PRIMARY | EFFECT_SESSION | EFFECT_STATEFUL,
    /* Each of these shows a use of the session, and none is a guess. */
    EFFECTS_OF_STATE = EFFECT_STATEFUL | EFFECT_PINS | EFFECT_SEED | EFFECT_LOAD | EFFECT_LOCKS |
                       EFFECT_SEQUENCE | EFFECT_SYNC_COMMIT | EFFECT_RESETS |
                       EFFECT_UNNAMED_SETTING | EFFECT_PREPARED_NAMES,
    /* No command undoes these. */
    EFFECTS_OF_LASTING_STATE = EFFECT_PINS | EFFECT_SEED | EFFECT_LOAD,
    /* Code that cannot be read has every effect whose cost ends with the transaction. The others
     * pin a session or concern the whole database, and need a sign in the code. So does
     * EFFECT_TIME, for which a READ ONLY transaction can be refused. */
    EFFECTS_OF_OPAQUE = EFFECT_PRIMARY | EFFECT_NODAL | EFFECT_CATALOGS | EFFECT_OPAQUE |
                        EFFECT_SESSION | EFFECT_ASKS,
};

#endif
