/* A backend passes to another session only with proof (core/route/code_proof.h), or with a reset.
 * Worker's thread.
 *
 * The proof needs a position of the primary from after the backend's last statement, and on a busy
 * backend there is none yet. A batch that can run again is then sent tentatively: its answer is held
 * (client/recovery/unconfirmed.h) until the stream has reached that position, and is discarded if
 * that takes a flush or too long. The pool then resets for a while, so that few batches run twice. */
#ifndef TANIST_SESSION_BACKEND_PROOF_H
#define TANIST_SESSION_BACKEND_PROOF_H

#include "replication/base/attrs.h"
#include "proxy/core/route/code_proof.h"

struct pool;
struct server;
struct session;

/* A tentative batch waits at least this long for its proof. */
#define BACKEND_PROOF_WAIT (50 * USEC_PER_MS)

/* Records the batch that the linked connection has just answered. */
void backend_proof_note_batch(struct session *ss);
/* Records that the linked connection is about to be unlinked, which refutes a tentative batch. */
void backend_proof_note_unlink(struct session *ss);
/* Records what the session has run on a connection that it gives back, and has not seen end. A
 * parked connection owes answers only to tanist's own statements, and the batch is not on it. */
void backend_proof_note_left(const struct session *ss, struct server *s, bool was_parked);

/* Returns true if the pool's backends can expect a proof as soon as a position is asked for. */
bool backend_proof_is_expected(const struct pool *p);
/* Returns true if s, which need not be linked, will probably need no reset for want of a proof. */
bool backend_proof_is_likely(const struct session *ss, const struct server *s);

/* Makes the batch tentative if only a pending proof is missing for the newly linked connection, and
 * returns whether it has. The caller must then hold the answer until backend_proof_judge() returns
 * CODE_PROVEN. may_wait: the batch can run again, and the position costs less than a reset. */
bool backend_proof_begin(struct session *ss, bool may_wait) MUST_CHECK;
/* The same for a read that the backend has been sent already, behind those of other sessions. */
bool backend_proof_begin_sent(struct session *ss) MUST_CHECK;
/* Returns true if the linked connection needs no reset for want of a proof. */
bool backend_proof_suffices(const struct session *ss);
/* Returns the verdict on a tentative batch, and CODE_PROVEN for any other. With CODE_PENDING it
 * has requested what is missing. */
enum code_verdict backend_proof_judge(struct session *ss);
/* Records that a reset precedes the batch on the linked connection. */
void backend_proof_note_reset(struct session *ss);

#endif
