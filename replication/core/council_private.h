/* What council.c, council_ask.c and council_learn.c share. Pure. */
#ifndef TANIST_CORE_COUNCIL_PRIVATE_H
#define TANIST_CORE_COUNCIL_PRIVATE_H

#include "council.h"

/* Both clocks may differ by a little in speed, and the last answer may be on its way. */
enum { MARGIN = 250 * USEC_PER_MS };
enum { FORGET_AFTER = 12 /* times the patience: nobody's register is kept for ever */ };

static inline bool holds_office(const struct council *c, usec_t now)
{
    return c->office_until && now < c->office_until;
}

#endif
