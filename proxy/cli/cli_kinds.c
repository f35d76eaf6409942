#include "cli_kinds.h"

#include <string.h>

#include "replication/base/str.h"

static bool name_is_bool(const char *name)
{
    static const char *const names[] = {
        "readable",      "eligible",       "streaming",     "replay_paused", "failover_possible",
        "failover_safe", "promotable",     "here",          "decides",       "may_decide",
        "may_write",     "can_write",      "can_take_over", "ready",         "accepts_logins",
        "healthy",       "quorum_yielded", "repairs"};
    return slice_eq_any(slice_of(name), names, ARRAY_LEN(names));
}

static bool name_is_number(const char *name)
{
    static const char *const suffixes[] = {"_ms",   "_us",       "_bytes",       "_count",
                                           "_size", "_failures", "_connections", NULL};
    static const char *const prefixes[] = {"total_", "recent_", "avg_", "cl_", "sv_", NULL};
    static const char *const names[] = {
        "port",  "epoch_since", "weight",  "timeline",  "epoch",    "version",  "probes",
        "reads", "writes",      "servers", "in_flight", "connects", "failures", "count",
        "items", "maxwait",     "nodes",   "pid",       "blocks"};
    size_t n = strlen(name);
    for (int i = 0; suffixes[i]; i++) {
        size_t m = strlen(suffixes[i]);
        if (n > m && strcmp(name + n - m, suffixes[i]) == 0)
            return true;
    }
    for (int i = 0; prefixes[i]; i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return slice_eq_any(slice_of(name), names, ARRAY_LEN(names));
}

enum table_kind cli_kinds_column(const char *name, int announced)
{
    if (announced)
        return announced == TABLE_NUMBER || announced == TABLE_BOOL ? (enum table_kind)announced
                                                                    : TABLE_TEXT;
    return name_is_bool(name) ? TABLE_BOOL : name_is_number(name) ? TABLE_NUMBER : TABLE_TEXT;
}

enum table_kind cli_kinds_cell(enum table_kind column, const char *text)
{
    if (!text)
        return TABLE_NULL;
    if (column == TABLE_BOOL)
        return strcmp(text, "t") == 0 || strcmp(text, "f") == 0 ? TABLE_BOOL : TABLE_TEXT;
    return column == TABLE_NUMBER && cli_kinds_is_number(text) ? TABLE_NUMBER : TABLE_TEXT;
}

bool cli_kinds_is_number(const char *text)
{
    const char *s = text + (*text == '-');
    size_t digits = strspn(s, "0123456789");
    if (digits == 0 || (digits > 1 && *s == '0'))
        return false;
    s += digits;
    if (*s == '.') {
        size_t fraction = strspn(s + 1, "0123456789");
        if (fraction == 0)
            return false;
        s += 1 + fraction;
    }
    return *s == '\0';
}
