/* Placeholders: the custom settings that no module defines. PostgreSQL stores any string in one
 * without a check, so a SET of it needs no server. Worker's thread.
 *
 * A pool learns that a name is a placeholder from the session-state query behind a SET that the
 * primary has accepted. A module may be added later. So the names hold for at most ten seconds, and
 * only while the worker has a usable connection to the primary that was open when it learned them.
 *
 * On PostgreSQL 15 and later, tanist answers a lone SET of an ASCII value itself. */
#ifndef TANIST_SESSION_PLACEHOLDERS_H
#define TANIST_SESSION_PLACEHOLDERS_H

#include "proxy/core/sql/plain_set.h"

struct pool_group;
struct server;

/* The name of the row that placeholders_add_check asks for. */
#define PLACEHOLDER_ROW "?placeholder"

/* Returns true if the name is a placeholder, and may be written in this form. */
bool placeholders_have(const struct pool_group *g, struct slice name, enum plain_set_form form);
/* Adds a part to a session-state query for s, if that can tell anything new about the name. */
void placeholders_add_check(const struct server *s, const char *name, enum plain_set_form form,
                            struct strbuf *sql);
/* Records that the check has returned its row on s, after a SET of this form had succeeded. */
void placeholders_learn(const struct server *s, const char *name, enum plain_set_form form);

#endif
