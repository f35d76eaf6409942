/* Between new_code.c and new_code_note.c. Worker's thread. */
#ifndef TANIST_SESSION_NEW_CODE_PRIVATE_H
#define TANIST_SESSION_NEW_CODE_PRIVATE_H

#include "proxy/session/state/session_state.h"

struct new_code {
    /* The hash of the backend's answer to catalog_sql_functions. */
    uint64_t version;
    /* The changes so far: their number, their effects, and their kinds. */
    unsigned n_changes, effects;
    bool has_function, has_use;
    /* With session_code.awaits_catalog: when a change that may pin was first and last found. */
    usec_t pinned_at, changed_at;
    /* Each text ends with a NUL. */
    size_t n_bytes;
    char texts[];
};

/* Makes session_code.kept exist, with room for n more bytes of texts. Returns false if it cannot. */
bool new_code_make_room(struct session *ss, size_t n) MUST_CHECK;

#endif
