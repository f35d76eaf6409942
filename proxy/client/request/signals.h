/* Signals to the session that got a process id at its login, on any worker and member. The
 * sender has checked the right to do so (signal_calls.h). Worker's thread.
 *
 * A signal visits the worker that the id names, and then the other members that have the id's
 * number. To these it goes as a cancel request whose key is signed (members.h). */
#ifndef TANIST_CLIENT_SIGNALS_H
#define TANIST_CLIENT_SIGNALS_H

#include <stdint.h>

#include "replication/base/attrs.h"

struct cancel_key;
struct client;
struct signal;

/* Members exchange these values. */
enum signal_kind { SIGNAL_SEARCH = 1, SIGNAL_CANCEL, SIGNAL_TERMINATE };

/* An id that several sessions have counts as missing. */
enum signal_search { SEARCH_NONE = 0, SEARCH_RUNS, SEARCH_FOUND, SEARCH_MISSING };

/* Searches the client's cluster for the session with this id, which must not be a backend's. If
 * c->requests.search is SEARCH_RUNS afterwards, the client is woken with the result. */
void signals_search(struct client *c, uint32_t pid);

/* Makes a signal for the session that the client has found. Returns owned, to be sent or given to
 * free(), or NULL without memory. */
struct signal *signals_new(const struct client *c, enum signal_kind kind) MUST_CHECK;
/* Takes the signal. Nothing happens within the call. */
void signals_send(struct signal *s);

/* Returns true if this cancel request is the signal of a member. c is then closed later. */
bool signals_receive(struct client *c, uint32_t pid, const struct cancel_key *key) MUST_CHECK;

#endif
