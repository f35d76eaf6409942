#include "definitions.h"

#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/group_role.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "idle_closing.h"

void client_publish_ddl(struct client *c)
{
    struct worker *w = c->w;
    const unsigned defines = session_take_defines(&c->session);
    if (defines & DEFINES_DEFAULTS) {
        atomic_fetch_add_explicit(&w->proxy->defaults, 1, memory_order_relaxed);
        roles_changed(w, c->group->cluster);
    }
    if (defines & DEFINES_NUMBERS)
        atomic_fetch_add_explicit(&w->proxy->ddl, 1, memory_order_relaxed);
    if (defines & (DEFINES_NAMES | DEFINES_CODE))
        group_catalog_changed(c->group, defines & (DEFINES_NAMES | DEFINES_CODE));
    if (defines & DEFINES_DATABASE)
        idle_closing_end(c, c->batch->error == BATCH_FINE);
}
