/* The commands of a script (script.h) that do not end the daemon. */
#ifndef TANIST_FUZZ_SCRIPT_COMMANDS_H
#define TANIST_FUZZ_SCRIPT_COMMANDS_H

#include "replication/base/str.h"

struct proxy;

/* Returns the number that the text begins with, at most `max`. 0 if there is none. */
unsigned script_number(struct slice text, unsigned max);
/* Runs "NAME ARGUMENT", or nothing if the name is unknown. */
void script_command(struct proxy *p, struct slice line);

#endif
