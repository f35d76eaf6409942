/* Passwords that a node judges (core/verdict.h). One worker serves the whole process: it has the cache of acceptances and the queue,
 * joins equal requests, and runs at most VERDICT_LOGINS_MAX logins on a cluster at once. These logins belong to no pool, so a wrong
 * password cannot change one. Every function is for the thread of the worker that it is given. */
#ifndef TANIST_POOL_VERDICTS_H
#define TANIST_POOL_VERDICTS_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "proxy/core/verdict.h"

struct worker;

enum { VERDICT_LOGINS_MAX = 4 };

/* A message to the judging worker, and on the way back its answer. */
struct verdict_request {
    struct verdict_subject subject;
    /* The OID of the subject's user, or 0 if it is not known. */
    uint32_t role;
    /* A reference. */
    struct password *password;
    /* A hash of the client's address. Addresses take turns. */
    uint64_t address;
    usec_t deadline;
    /* The client, for `done`. */
    uint32_t slot;
    uint64_t serial;
    /* Called on the asking worker. The request is freed afterwards. */
    void (*done)(struct worker *w, const struct verdict_request *r);

    enum verdict verdict;
    /* For VERDICT_ACCEPTED: the least that logs in again. */
    struct creds creds;
    /* For all others: why. */
    struct err err;

    /* Private. */
    struct loop_msg msg;
    struct list_node node;
    struct worker *from;
};

/* Copies the request, and takes its reference to the password. `done` follows later, unless the process stops.
 * Returns false without memory. */
bool verdicts_ask(struct worker *w, const struct verdict_request *request) MUST_CHECK;
/* Ends the acceptances of a user: a node has refused what one of them gave. */
void verdicts_forget(struct worker *w, int cluster, const char *user);

/* From the janitor: time limits. */
void verdicts_tick(struct worker *w, usec_t now);
/* The worker stops: open requests get no answer. */
void verdicts_stop(struct worker *w);

#endif
