#include "crash_at.h"

#include <string.h>
#include <unistd.h>

static const char *chosen;

void crash_at_set(const char *token)
{
    chosen = token;
}

void crash_at(const char *token)
{
    if (chosen && strcmp(chosen, token) == 0)
        _exit(70);
}
