#include "bug.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#ifdef __GLIBC__
#include <execinfo.h>
#endif

#include "log_queue.h"

enum { BUG_FRAMES_MAX = 64 };

static bug_hook hook_now;

void bug_set_hook(bug_hook hook)
{
    hook_now = hook;
}

void bug_report(const char *file, int line, const char *what)
{
    /* Taken off first: a hook that meets a bug itself must not come back here for ever. */
    bug_hook hook = hook_now;
    hook_now = NULL;

    if (hook) {
        hook(file, line, what);
    } else if (log_queue_flush()) { /* A log that nobody reads must not hold up the abort. */
        dprintf(STDERR_FILENO, "BUG at %s:%d: %s\n", file, line, what);
#ifdef __GLIBC__
        void *frames[BUG_FRAMES_MAX];
        backtrace_symbols_fd(frames, backtrace(frames, BUG_FRAMES_MAX), STDERR_FILENO);
#endif
    }
    abort();
}
