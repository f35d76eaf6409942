#include "sslmode.h"

#include <string.h>

#include "conninfo.h"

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

struct protection sslmode_protection(const char *conninfo)
{
    char word[CONNINFO_TEXT_MAX], file[CONNINFO_TEXT_MAX];
    if (!conninfo)
        return (struct protection){0};
    const bool has_authority = conninfo_value(conninfo, "sslrootcert", file);
    const bool of_system = has_authority && strcmp(file, "system") == 0;
    const enum sslmode mode = conninfo_value(conninfo, "sslmode", word)
                                  ? sslmode_in_effect(word, has_authority)
                              : of_system ? SSLMODE_VERIFY_FULL
                                          : SSLMODE_PREFER;
    const bool lists =
        conninfo_value(conninfo, "sslcrl", file) || conninfo_value(conninfo, "sslcrldir", file);
    return (struct protection){.mode = mode, .lists = lists && mode >= SSLMODE_VERIFY_CA};
}

bool sslmode_is_weaker(struct protection has, struct protection floor)
{
    return has.mode < floor.mode || (floor.lists && !has.lists);
}
