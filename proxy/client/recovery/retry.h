/* A retained batch (kept_request.h) runs again, and its client does not notice. Worker's thread, outside of the request loop. */
#ifndef TANIST_CLIENT_RETRY_H
#define TANIST_CLIENT_RETRY_H

struct client;

/* Puts the batch back in front of the client's input, and wakes the client. It has no server connection.
 * A refuted read (unconfirmed.h) is routed anew, whatever on_primary says. */
void client_run_again(struct client *c, bool on_primary);

/* Releases the replica that has refused the batch, and runs the batch again on the primary. After a
 * full disk, the batch goes to another replica instead. */
void client_retry(struct client *c);

#endif
