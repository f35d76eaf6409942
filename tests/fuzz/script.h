/* Runs a script against a fresh daemon (daemon.h). Every text is a script; lines without a meaning
 * are skipped. TANIST_FUZZ_TRACE=1 shows the log and all bytes.
 *
 * A line is a peer, a verb and an argument, or a command. Peers are the clients 0 to 5, the server
 * connections a to l, and s, the server connection that the daemon last sent to. Consecutive lines
 * of one peer are sent together. In arguments | is NUL, \XX is a byte, and ~N is 256 << N letters.
 *
 *     0+USER DATABASE [NAME VALUE]...   logs in, with the password if one is asked for
 *     0?USER DATABASE ...               the same with a wrong password
 *     0*USER DATABASE ...               sends the start-up packet only
 *     0@replica|primary|exempt|tls      chooses the listener of the next connection
 *     0^N                               sends a CancelRequest for client N
 *     0/N                               keeps back its last N bytes until its next line
 *     s>N  s/N  s-N                     after :hold, sends N messages, sends N bytes, drops N messages
 *     0=BYTES  s=BYTES                  sends bytes as they are
 *     0_  s_                            stops reading, or reads again
 *     0.  s.  0!  s!                    ends its output; closes
 *     t9+ZI  t9-ZI  t9-                 after 9 more answers: inserts a message, replaces one, drops one
 *     0Qselect 1|  sZI                  any other verb is the type of a message with this body
 *
 * Server connections answer by themselves (fake_sql.h). Commands begin with a colon, and are listed
 * in script_commands.c. The first line may be ":config NAME" (configs.c). */
#ifndef TANIST_FUZZ_SCRIPT_H
#define TANIST_FUZZ_SCRIPT_H

#include "replication/base/str.h"

/* `session` is empty, or has passed carried_check: then client 0 arrives with it, as in a takeover.
 * Aborts if a check fails or a descriptor is left open. */
void script_run(struct slice script, struct slice session);

#endif
