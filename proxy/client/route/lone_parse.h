/* A lone Parse is a request of a named Parse and a Sync, as PHP's PDO sends it. While other tanists
 * are running, it sends no position query of its own, and relies on that of the session's next
 * request. Worker's thread.
 *
 * It reads no row, and its client learns only whether it has succeeded. It is routed like any read,
 * so its replica has all DDL that this process has acknowledged or that the WAL stream has brought.
 * What may be missing is DDL that another tanist has acknowledged and that the stream has not
 * brought yet.
 *
 * - An answer with an error or a notice is confirmed by a position query, as that of any read. So a
 *   table that was just created is found.
 * - A plain success passes at once, but the statement's types of parameters and results are
 *   unproven. They are trusted once a later position and the stream show that the replica lacked no
 *   DDL. The session's next unconfirmed read waits for that too, and its answer is discarded if the
 *   proof fails.
 * - Before any other use of a server connection, types that are still unproven are forgotten. The
 *   statement is then analysed again at its first use, which has a position query of its own.
 *
 * So no row or description rests on an outdated catalog. A statement whose table was dropped in that
 * moment gets its error at its first use, as it would if the Parse had come before the DROP. */
#ifndef TANIST_CLIENT_LONE_PARSE_H
#define TANIST_CLIENT_LONE_PARSE_H

#include "fresh_reads.h"

/* Records whether the batch that was just routed is a lone Parse whose replica may lack only
 * commits of other tanists. The batch is the first `end` bytes of the client's input. */
void lone_parse_routed(struct client *c, size_t end);
/* Returns true if the first n bytes of an unconfirmed answer are the plain success of a lone Parse,
 * and may go to the client. The statement's types are then marked as unproven. */
bool lone_parse_passes(struct client *c, const uint8_t *p, size_t n) MUST_CHECK;
/* Like fresh_reads_confirm, but also waits for the proof of an earlier lone Parse. For a lone Parse
 * that has no answer yet, it requests a position only if the answer is slow. */
enum confirmation lone_parse_confirm(struct client *c, usec_t now);
/* Proves the types of an earlier lone Parse from the positions known now, or makes the session
 * forget those types. Call it before each batch, except an unconfirmed read. */
void lone_parse_settle(struct client *c);

#endif
