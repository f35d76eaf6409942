/* The reasons for which `tanist init` changes nothing. Pure. */
#ifndef TANIST_CORE_INIT_REFUSAL_H
#define TANIST_CORE_INIT_REFUSAL_H

#include "init_facts.h"

/* Returns true if init must not go on. Then it appends the first reason, and what to do, to why. */
bool init_refusal(const struct init_facts *f, struct strbuf *why) MUST_CHECK;

#endif
