#include "read_functions.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/proxy.h"
#include "proxy/core/sql/catalog_names.h"
#include "catalog_ref.h"
#include "catalogs_private.h"

static bool is_ignored(const char *name, const struct catalog_ref *ref)
{
    return catalog_names_uses_session(slice_of(name),
                                      ref ? catalog_lookup(&ref->cat, slice_of(name)) : 0);
}

/* before may be NULL. */
static void warn_of_ignored(const struct catalog_ref *before, const struct catalog_entry *e,
                            const struct catalog_ref *now)
{
    const char *list = e->proxy->conf->routing.read_functions;
    char name[CONF_NAME_MAX];
    struct slice item;
    while (config_next_function(&list, name, &item))
        if (is_ignored(name, now) && !is_ignored(name, before))
            LOG_AT(LOG_WARNING, "config.function.ignored",
                   LOG_KV({"database", e->dbname}, {"function", name}),
                   "%s in read_functions is ignored, because it may use the state of its session: "
                   "remove it",
                   name);
}

void read_functions_check_catalog(const struct catalog_entry *e, const struct catalog_ref *next)
{
    BUG_ON(!next);
    warn_of_ignored(e->current, e, next);
}

void read_functions_check_all(const struct proxy *p)
{
    BUG_ON(!p->metadata);
    for (const struct catalog_entry *e = p->metadata->catalogs.all; e; e = e->hh.next)
        warn_of_ignored(NULL, e, e->current);
}
