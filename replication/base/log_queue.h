/* Keeps a reader of the log that hangs from stopping the process. Lines wait in a bounded queue,
 * and a thread of its own writes them. Lines that do not fit are dropped and counted. */
#ifndef TANIST_BASE_LOG_QUEUE_H
#define TANIST_BASE_LOG_QUEUE_H

#include "str.h"

/* At most twice this much waits: one part is being written while the other fills. */
enum { LOG_QUEUE_BYTES = 512 * 1024 };

/* Starts the thread for the lent descriptor, unless that is a regular file, which has no reader to
 * wait for, or the thread runs already. Call it before other threads start. The queue is flushed at
 * exit(). */
void log_queue_start(int fd);
/* Any thread: queues or drops one line. Returns false if there is no queue, so that the caller must
 * write the line. */
bool log_queue_put(struct slice line);
/* Logs how many lines were dropped, once the log is read again. Call it about once a second. */
void log_queue_report(void);
/* Waits until all lines are written, but for at most two seconds. Returns false if some are left. */
bool log_queue_flush(void);

#endif
