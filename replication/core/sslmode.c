#include "sslmode.h"

#include <string.h>

static const char *const NAMES[] = {
    [SSLMODE_DISABLE] = "disable",     [SSLMODE_ALLOW] = "allow",
    [SSLMODE_PREFER] = "prefer",       [SSLMODE_REQUIRE] = "require",
    [SSLMODE_VERIFY_CA] = "verify-ca", [SSLMODE_VERIFY_FULL] = "verify-full"};

const char *sslmode_name(enum sslmode mode)
{
    return NAMES[mode];
}

enum sslmode sslmode_in_effect(const char *word, bool has_authority)
{
    for (enum sslmode mode = SSLMODE_DISABLE; mode <= SSLMODE_VERIFY_FULL; mode++)
        if (strcmp(word, NAMES[mode]) == 0)
            return mode == SSLMODE_REQUIRE && has_authority ? SSLMODE_VERIFY_CA : mode;
    return SSLMODE_PREFER;
}
