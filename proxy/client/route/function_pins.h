/* A call that pins its session needs one of the pool's pins (pool/places.h). Such a pin ends only with
 * its session, so the call does not wait for one: it fails in its transaction like any statement.
 * Each function is for a batch with BATCH_PINS. Worker's thread. */
#ifndef TANIST_CLIENT_FUNCTION_PINS_H
#define TANIST_CLIENT_FUNCTION_PINS_H

#include <stddef.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/client/state/step.h"
#include "proxy/wire/errresp.h"

struct client;
struct frame;

struct pin_error {
    struct errresp e;
    char message[192], hint[320];
};

/* Takes in a message that was just inspected, `at` bytes into the view. sql is the text of its statement. */
void function_pins_note(struct client *c, size_t at, struct slice sql);
/* For a Query, Bind or FunctionCall that is about to be forwarded. Returns true, and the step that was
 * taken in its place, if it is refused. */
bool function_pins_refuse(struct client *c, const struct frame *f, struct step *out) MUST_CHECK;
/* Returns true, and the error for the client, if the server's error stands for that refusal. */
bool function_pins_own_error(const struct client *c, struct slice error, struct pin_error *out)
    MUST_CHECK;

#endif
