/* The reasons for which `tanist init` or a command for hosts changes nothing. Pure. */
#ifndef TANIST_CORE_INIT_REFUSAL_H
#define TANIST_CORE_INIT_REFUSAL_H

#include "init_facts.h"

/* Returns true if init must not go on. Then it appends all reasons to why: a line for each, which
 * also says what to do. */
bool init_refusal(const struct init_facts *f, struct strbuf *why) MUST_CHECK;

#endif
