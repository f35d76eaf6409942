#include "txlimits.h"

#include "replication/base/quantity.h"

static usec_t parse_time(struct slice value)
{
    const int32_t ms = quantity_server_setting(value, USEC_PER_MS);
    return ms > 0 ? ms * USEC_PER_MS : 0;
}

void txlimits_take(struct txlimits *l, struct slice name, struct slice value)
{
    if (slice_ieq(name, "idle_in_transaction_session_timeout"))
        l->idle = parse_time(value);
    else if (slice_ieq(name, "transaction_timeout"))
        l->total = parse_time(value);
    else if (slice_ieq(name, "statement_timeout"))
        l->statement = parse_time(value);
}
