#include "foreign.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "replication/base/attrs.h"

const struct foreign_name *foreign_find(const struct foreign_name *names, int n, const char *name)
{
    for (int i = 0; i < n; i++)
        if (strcasecmp(names[i].name, name) == 0)
            return &names[i];
    return NULL;
}

static bool is_named(const char *section)
{
    return strcmp(section, "pool") == 0 || strcmp(section, "listen") == 0;
}

bool foreign_explain(const char *section, const char *setting, char *out, size_t cap)
{
    static const char *const sections[] = {"pgbouncer", "databases", "users", "peers"};
    for (size_t i = 0; !setting && i < ARRAY_LEN(sections); i++) {
        if (strcasecmp(section, sections[i]) != 0)
            continue;
        snprintf(
            out, cap,
            "it is a section of pgbouncer. `tanist import pgbouncer FILE` translates the file");
        return true;
    }
    const char *program = "pgbouncer";
    const struct foreign_name *b =
        setting ? foreign_find(foreign_bouncer, foreign_n_bouncer, setting) : NULL;
    if (!b && setting) {
        program = "Pgpool-II";
        b = foreign_find(foreign_pgpool, foreign_n_pgpool, setting);
    }
    if (!b)
        return false;
    if (!b->setting)
        snprintf(out, cap, "tanist does not have this setting of %s. %s", program, b->advice);
    else if (strcasecmp(b->section, section) == 0)
        snprintf(out, cap, "write \"%s\" instead", b->setting);
    else
        snprintf(out, cap, "write \"%s\" in section [%s%s] instead", b->setting, b->section,
                 is_named(b->section) ? " NAME" : "");
    return true;
}
