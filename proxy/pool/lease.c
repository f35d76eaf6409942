#include "lease.h"

#include <stddef.h>

#include "server.h"

void lease_forget_last(struct lease *l)
{
    if (!l || !l->last)
        return;
    l->last->last_of = NULL;
    l->last = NULL;
}
