/* Which start-up parameters a session has reset. Pure.
 *
 * To a server they are ordinary settings, so tanist sets them again after a RESET. pg_settings
 * shows the reset of most. That of a custom setting looks like a SET to its default, which is
 * mostly '', so the session's statements must tell. Where those leave a doubt, a setting that the
 * session may have emptied stays empty. */
#ifndef TANIST_CORE_RESETS_H
#define TANIST_CORE_RESETS_H

#include "proxy/core/sql/setting_names.h"
#include "params.h"

/* It begins zeroed with each transaction. `base` is always the session's start-up parameters. */
struct resets {
    /* One for each entry of base. */
    uint8_t marks[PARAMS_MAX];
    /* A DISCARD ALL has completed. It commits by itself, so no later error undoes it. */
    bool discarded;
    struct params selected;
};

/* Returns true if a change of this name must be noted. An empty name stands for any. */
bool resets_concern(const struct params *base, struct slice name);
/* Notes the changes in the order of their statements. */
void resets_note(struct resets *r, const struct params *base, const struct setting_step *step);
/* Notes that the changes so far may have been undone, or may not have run. */
void resets_doubt(struct resets *r);
/* Forgets the resets so far, which were undone or have been dealt with. */
void resets_forget(struct resets *r);
/* Returns base without the custom settings that were not reset, borrowed from r. before has the
 * settings at the transaction's start; ended says that its local settings are gone. */
const struct params *resets_select(struct resets *r, const struct params *base,
                                   const struct params *before, bool ended);
/* Fills out with the entries of base that a backend must have logged in with before it runs a RESET:
 * nearly all. It is empty if a start-up packet cannot take them. record has the
 * defaults of every backend (login_defaults.h), or is empty. */
void resets_select_for_login(const struct params *base, const struct params *record,
                             struct params *out);

#endif
