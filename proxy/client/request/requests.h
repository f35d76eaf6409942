/* The request loop. Worker's thread.
 *
 * Each step of the loop returns the bytes used, or why it stopped. Nothing that the loop calls
 * re-enters it: clients wake through the worker's run queue.
 *
 * A batch is classified by client_batch_scan and routed by client_batch_link, and reply_on_bytes
 * passes its answers back. Until the first answer, it can run again elsewhere. */
#ifndef TANIST_CLIENT_REQUESTS_H
#define TANIST_CLIENT_REQUESTS_H

struct client;
struct stream;

/* Reads once from the socket of a client that has logged in, and runs the loop on the worker's buffer without a copy. */
void client_on_readable(struct stream *st);

/* Works on the client's input until more is needed or the client must wait. Only the client's
 * socket and its tasks in the run queue call this. Everything else calls client_wake. */
void client_process(struct client *c);

#endif
