/* What transaction control and RESET ALL do to the settings tanist.*. Pure; the storage is the caller's.
 *
 * A SET of one applies at once and needs no server, so no server can undo it. tanist follows a
 * transaction only from its first change of these settings. A savepoint that it has not seen is
 * therefore older than every change. */
#ifndef TANIST_CORE_TXSETTINGS_H
#define TANIST_CORE_TXSETTINGS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "settings.h"

struct lexer;

enum {
    /* The settings before tanist.floor, which only ever rises. */
    TXSETTINGS_NR = SETTINGS_FLOOR - SETTINGS_CONSISTENCY,
    /* Every valid value fits, once its spaces are removed. */
    TXSETTINGS_VALUE_MAX = 16,
    /* Beyond this number, the older half of the savepoints counts as older than every change. */
    TXSETTINGS_SAVEPOINTS_MAX = 16384
};

struct txsettings_values {
    /* Index 0 is tanist.consistency. An empty text stands for the value at login. */
    char text[TXSETTINGS_NR][TXSETTINGS_VALUE_MAX];
    /* A RESET ALL has run, and was not rolled back. */
    bool was_reset;
};

struct txsettings_savepoint {
    uint64_t name;
    struct txsettings_values values;
};

struct txsettings {
    struct txsettings_values at_begin, now;
    /* The transaction has failed, so a COMMIT rolls back. */
    bool has_failed;
    struct txsettings_savepoint *savepoints;
    size_t n_savepoints;
};

enum txsettings_verb : uint8_t {
    TXSETTINGS_OTHER = 0,
    TXSETTINGS_SAVEPOINT,
    TXSETTINGS_RELEASE,
    TXSETTINGS_ROLLBACK_TO,
    TXSETTINGS_COMMIT,
    TXSETTINGS_ROLLBACK,
    TXSETTINGS_RESET_ALL
};

struct txsettings_step {
    enum txsettings_verb verb;
    /* A hash of the savepoint's name. */
    uint64_t name;
};

/* Reads the next statement of a text. Returns false at its end. A syntax error may go unnoticed. */
bool txsettings_next(struct lexer *lx, struct txsettings_step *out) MUST_CHECK;
/* Applies a statement that a server has completed. t->savepoints needs room for one more. */
void txsettings_apply(struct txsettings *t, struct txsettings_step step);
/* Stores a valid value of the setting with this index, or with NULL the value at login. */
void txsettings_store(struct txsettings_values *v, int index, const char *value);

#endif
