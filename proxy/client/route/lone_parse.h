/* A lone Parse is a request of a named Parse and a Sync, as PHP's PDO sends it. Beside other tanists
 * it shares the position query of the session's next request. Worker's thread.
 *
 * It reads no row, and its client learns only whether it has succeeded. It is routed like any read,
 * so its replica has all DDL that this process has acknowledged or that the WAL stream has brought.
 * What may be missing is DDL that another tanist has acknowledged while the stream was on its way.
 *
 * - An answer with an error or a notice is confirmed by a position query, as that of any read. So a
 *   table that was just created is found.
 * - A plain success passes at once, but the statement's types of parameters and results are
 *   unproven. They count once a later position and the stream show that the replica lacked no DDL.
 *   The session's next unconfirmed read waits for that too, and is refuted otherwise.
 * - Before any other use of a server connection, types that are still unproven are forgotten. The
 *   statement is then analysed again at its first use, which has a position of its own.
 *
 * So no row or description rests on an outdated catalog. A statement whose table was dropped in that
 * moment gets its error at its first use, as it would if the Parse had come before the DROP. */
#ifndef TANIST_CLIENT_LONE_PARSE_H
#define TANIST_CLIENT_LONE_PARSE_H

#include "fresh_reads.h"

/* Records whether the batch that was just routed, the first `end` bytes of the view, is a lone Parse
 * that lacks only the position for the commits of other tanists. */
void lone_parse_routed(struct client *c, size_t end);
/* Takes the first n bytes of an unconfirmed answer. Returns true if they confirm a lone Parse. */
bool lone_parse_passes(struct client *c, const uint8_t *p, size_t n) MUST_CHECK;
/* Does fresh_reads_confirm, and includes the proof of an earlier lone Parse. It requests nothing
 * for a lone Parse that has no answer yet, unless that is slow. */
enum confirmation lone_parse_confirm(struct client *c, usec_t now);
/* Proves the types of an earlier lone Parse by what is known now, or has the session forget them.
 * It must precede each batch that is not unconfirmed. */
void lone_parse_settle(struct client *c);

#endif
