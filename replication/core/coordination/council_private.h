/* What the council*.c files share. Pure. */
#ifndef TANIST_CORE_COUNCIL_PRIVATE_H
#define TANIST_CORE_COUNCIL_PRIVATE_H

#include "council.h"

/* Both clocks may differ by a little in speed, and the last answer may be on its way. */
enum { MARGIN = 250 * USEC_PER_MS };
/* While the lag nears failover_max_lag: the time between two renewals, how long a renewal counts at LOSS_RISK_HIGH, and how long the
 * first one may take. */
enum {
    RISK_RENEW = 150 * USEC_PER_MS,
    RISK_PERMIT = 500 * USEC_PER_MS,
    RISK_GRACE = 250 * USEC_PER_MS
};
enum { FORGET_AFTER = 12 /* times the patience: nobody's register is kept for ever */ };

static inline bool holds_office(const struct council *c, usec_t now)
{
    return c->office_until && now < c->office_until;
}

/* Updates the derived fields of c->agreement. */
void council_compare(struct council *c);
/* Returns true if the configuration lets this member take the office. */
bool council_may_lead(const struct council *c, usec_t now);

/* Changes whenever the member key would say something else about the configuration. */
static inline uint64_t council_announcement(const struct council *c)
{
    return c->agreement.digest ^ slice_hash(slice_of(c->agreement.why));
}

#endif
