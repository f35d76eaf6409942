#include "cli_colour.h"

#include <stddef.h>
#include <string.h>

#include "replication/base/attrs.h"

static const struct {
    const char *column, *text;
    enum cli_colour colour;
} colours[] = {
    {"state", "ok", CLI_GOOD},           {"state", "suspect", CLI_WARNING},
    {"state", "unknown", CLI_WARNING},   {"state", "paused", CLI_WARNING},
    {"state", "down", CLI_BAD},          {"role", "primary", CLI_BOLD},
    {"writer", "none", CLI_BAD},         {"readable", "f", CLI_WARNING},
    {"eligible", "f", CLI_WARNING},      {"failover_possible", "f", CLI_WARNING},
    {"failover_safe", "f", CLI_WARNING}, {"level", "notice", CLI_BOLD},
    {"level", "warning", CLI_WARNING},   {"level", "error", CLI_BAD},
    {"level", "fatal", CLI_BAD},         {"decides", "t", CLI_BOLD},
    {"state", "silent", CLI_BAD},        {"state", "behind", CLI_WARNING},
};

enum cli_colour cli_colour_of(const char *column, const char *text)
{
    for (size_t i = 0; text && i < ARRAY_LEN(colours); i++)
        if (strcmp(colours[i].column, column) == 0 && strcmp(colours[i].text, text) == 0)
            return colours[i].colour;
    return CLI_PLAIN;
}

const char *cli_colour_code(enum cli_colour c)
{
    static const char *const codes[CLI_COLOUR_NR] = {"\033[0m", "\033[1m", "\033[32m", "\033[33m",
                                                     "\033[31m"};
    return codes[c];
}
