/* What a server says of its settings (ParameterStatus), and what a client was told of its session's. As by PostgreSQL itself, a
 * client hears at ReadyForQuery of those that are not as it was told last, in the order of their names. Worker's thread.
 *
 * Sets are shared (pool_params); struct params_ref.told of start-up parameters is what a session that begins with them is
 * told. */
#ifndef TANIST_POOL_REPORTS_H
#define TANIST_POOL_REPORTS_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/core/session/params.h"

struct reader;
struct server;
struct writer;

enum { REPORTS_ROOM = PARAMS_BYTES_MAX + 8 * PARAMS_MAX };

/* The server sent a ParameterStatus message; this is its body. */
void reports_hear(struct server *s, const uint8_t *body, size_t n);
/* Takes a row of SETTINGS_SQL at the server's login: a default of tanist.*. It is kept with the reports, but not sent to clients. */
void reports_add_default(struct server *s, struct reader *row);
/* It sent ReadyForQuery. */
void reports_settle(struct server *s);

/* A hash of the session_authorization that the server reported last; 0 if it reported none. */
uint64_t reports_user(const struct server *s);
/* Returns true if the server has pg_settings_get_flags(). */
bool reports_has_setting_flags(const struct server *s);

/* All of them as messages, REPORTS_ROOM at most. */
void reports_write(struct writer *w, const struct params *p);
/* Those that are not as they were told last, REPORTS_ROOM at most. */
void reports_tell(struct writer *w, const struct params *now, const struct params *told);

#endif
