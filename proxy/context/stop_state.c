#include "stop_state.h"

#include "proxy/wire/startup.h"

void stop_record_check(struct stop *s)
{
    atomic_store_explicit(&s->checked_at, clock_now(clock_real()), memory_order_relaxed);
}

bool stop_fails_login_check(struct stop *s, const struct startup *packet)
{
    /* HAProxy's pgsql-check sends a user and nothing else. Drivers name a database as well. */
    if (packet->n_pairs != 1)
        return false;
    stop_record_check(s);
    return atomic_load_explicit(&s->announced, memory_order_relaxed);
}
