/* Settings of loadable modules (pg_trgm.similarity_threshold, hnsw.ef_search).
 *
 * PostgreSQL knows such a setting only in a backend that has loaded the module, which the first call of one of its functions does.
 * A session may have made that call on another server connection, so the module is loaded ahead of a statement that asks for the
 * setting. Runs on the session's worker. */
#ifndef TANIST_SESSION_MODULES_H
#define TANIST_SESSION_MODULES_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct catalog_ref;
struct look_names;
struct session;

/* Notes the settings that the current batch asks for, and sets TOUCH_MODULE in ss->asks unless the session has a value for each.
 * text is classification.modules. */
void modules_note(struct session *ss, struct slice text);

/* Appends a statement that loads their modules, if the database has them, to the setup of a server connection. Requires
 * TOUCH_MODULE in ss->asks, and clears it. */
void modules_add_load(struct session *ss, struct strbuf *sql);

/* Sends that statement ahead of a batch on a server connection that the session has already. Returns false if there is no room. */
bool modules_load(struct session *ss) MUST_CHECK;

/* Adds a part to a session-state query that asks for these names. It takes back, by a NULL, each
 * restricted setting of a module that the session has not set: the role may be unable to restore it. */
void modules_add_unset(const struct session *ss, const struct look_names *names,
                       struct strbuf *sql);
/* Returns true if a module may define the custom setting. ref may be NULL. */
bool modules_may_define(const struct catalog_ref *ref, const char *name);

#endif
