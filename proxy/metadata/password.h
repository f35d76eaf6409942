/* A password in clear: one immutable copy that all its holders share, wiped with the last reference. Any thread. */
#ifndef TANIST_METADATA_PASSWORD_H
#define TANIST_METADATA_PASSWORD_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/core/creds.h"

/* Returns a reference to a copy of text, or NULL without memory. */
struct password *password_new(struct slice text) MUST_CHECK;
/* Returns p with one more reference. NULL is fine, in the next function too. */
struct password *password_ref(struct password *p);
void password_unref(struct password *p);
/* Returns the text, borrowed; a NUL follows it. */
struct slice password_text(const struct password *p);

/* Replaces *to, which is valid or zeroed, by a copy of *from with its own reference. */
void creds_copy(struct creds *to, const struct creds *from);
/* Ends the reference and wipes *k, which leaves CRED_NONE. */
void creds_clear(struct creds *k);
/* Compares the secrets, and not accepted_at. */
bool creds_equal(const struct creds *a, const struct creds *b);

#endif
