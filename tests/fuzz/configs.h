/* The configurations that a script can choose from. Each is loaded once. */
#ifndef TANIST_FUZZ_CONFIGS_H
#define TANIST_FUZZ_CONFIGS_H

#include "replication/base/str.h"

struct config;

/* Returns the one of that name, borrowed, or "default" if there is none. */
struct config *configs_find(struct slice name);

#endif
