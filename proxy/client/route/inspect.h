/* What the messages of a client do, added up in its batch's account. Worker's thread. */
#ifndef TANIST_CLIENT_INSPECT_H
#define TANIST_CLIENT_INSPECT_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/core/sql/classify.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;
struct pstmt;

/* A complete message (Bind: at least its names) joins the batch's account. A Parse alone does nothing yet, and any node can
 * do it: what counts is Bind. 0, or ERR_PROTO if the client cannot be followed any more. */
int client_inspect(struct client *c, const struct frame *f, const uint8_t *body, size_t have)
    MUST_CHECK;
/* A message that is too long to look at joins it: a Query may do anything. */
void client_inspect_nothing(struct client *c, uint8_t type);

struct scanned {
    /* The length of the batch if all of it is in the view, else 0. */
    size_t end;
    /* It ends with a Flush, or with a pause of the client. */
    bool flush;
    /* It has a Close message. */
    bool closes;
};

/* Inspects the view up to a Sync, a Flush or a Query, or to its end if nothing more has come for a while. Returns STEP_GOES_ON if
 * the batch can be routed, else STEP_NEEDS_INPUT or STEP_CLOSED. */
enum step_stop client_scan(struct client *c, struct scanned *out) MUST_CHECK;

/* Brings p->cls up to date with the client's catalog and search_path. */
void client_classify(const struct client *c, struct pstmt *p);

/* Classifies the only statement of a retained batch by the present catalog, and assumes no code
 * that the catalog lacks. */
struct classification client_reclassify(struct client *c);

/* A replica refused the batch as a write: remember its statement. */
void client_learn(struct client *c);

#endif
