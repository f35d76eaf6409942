#include "shown.h"

#include <string.h>

#include "replication/base/str.h"

struct shown shown_parse(const char *text)
{
    const char *xmax = text ? strchr(text, ':') : NULL;
    const char *running = xmax ? strchr(xmax + 1, ':') : NULL;
    const char *fate = running ? strchr(running, ' ') : NULL;
    struct shown s = {0};
    if (!fate || !slice_to_u64((struct slice){xmax + 1, (size_t)(running - xmax - 1)}, &s.xmax))
        return (struct shown){0};
    for (const char *at = running; at + 1 < fate; at++)
        s.n_running += *at == ':' || *at == ',';
    s.last_aborted = strcmp(fate, " aborted") == 0;
    return s;
}

/* Each transaction that ends raises xmax - n_running. If xmax has moved, the id below it has ended. */
struct shown shown_next(struct shown before, struct shown now, uint64_t inserted)
{
    const uint64_t n_ended = (now.xmax - now.n_running) - (before.xmax - before.n_running);
    const uint64_t n_aborted = now.xmax > before.xmax && now.last_aborted;
    const bool none_committed = before.xmax && now.xmax && n_ended == n_aborted;
    now.upto = none_committed && before.upto < inserted ? before.upto : inserted;
    return now;
}
