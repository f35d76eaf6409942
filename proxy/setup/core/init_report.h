/* What `tanist init` tells the user. Pure. The functions append whole lines to b, and need facts that
 * init_refusal() accepts. */
#ifndef TANIST_CORE_INIT_REPORT_H
#define TANIST_CORE_INIT_REPORT_H

#include "init_plan.h"

/* Writes the hosts as they were found, and each step with all that it adds to a file. */
void init_report_plan(const struct init_facts *f, const struct init_plan *p, struct strbuf *b);

/* Writes what init leaves to the user, if anything. */
void init_report_remaining(const struct init_facts *f, const struct init_plan *p, struct strbuf *b);

/* Writes the last line of a command that has succeeded. */
void init_report_done(const struct init_facts *f, struct strbuf *b);

#endif
