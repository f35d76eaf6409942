#include "unreplicated.h"

#include <fnmatch.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "slots_advice.h"

void unreplicated_add_name(struct unreplicated_names *names, const char *name)
{
    const size_t used = strlen(names->text);
    if (names->n++ > 0 && used + 2 + strlen(name) >= sizeof(names->text))
        return;
    struct strbuf b;
    strbuf_init(&b, names->text + used, sizeof(names->text) - used);
    strbuf_addf(&b, "%s%s", used ? ", " : "", name);
    names->shown++;
}

/* An entry is [[DATABASE.]SCHEMA.]TABLE, so its parts are compared from the right. */
static bool entry_matches(struct slice entry, const char *const names[3])
{
    char text[4 * TOPO_NAME_MAX];
    if (!entry.n || !slice_copy(text, sizeof(text), entry))
        return false;
    for (int i = 2; i >= 0; i--) {
        char *dot = strrchr(text, '.');
        const char *part = dot ? dot + 1 : text;
        if (names[i] ? fnmatch(part, names[i], FNM_NOESCAPE) != 0 : strcmp(part, "*") != 0)
            return false;
        if (!dot)
            return true;
        *dot = '\0';
    }
    return false;
}

bool unreplicated_is_disposable(const char *list, const char *database, const char *schema,
                                const char *table)
{
    const char *const names[] = {database, schema, table};
    while (*list)
        if (entry_matches(str_list_next(&list), names))
            return true;
    return false;
}

static struct unreplicated_names lost_slots(const struct slots_look *l, int node)
{
    struct unreplicated_names lost = {0};
    if (node < 0 || !slots_known(l, l->primary))
        return lost;
    const struct observe_slots *list = l->of[l->primary];
    for (int i = 0; i < list->n; i++) {
        const struct observe_slot *s = &list->slots[i];
        if (!s->physical && slots_is_original(l, s) && slots_ready(l, s, node) != SLOTS_FINE)
            unreplicated_add_name(&lost, s->name);
    }
    return lost;
}

bool unreplicated_loss(const struct slots_look *l, int node,
                       const struct unreplicated_tables *tables, struct strbuf *out)
{
    static const struct unreplicated_tables none;
    const struct unreplicated_names slots = lost_slots(l, node);
    const struct unreplicated_tables *t = tables ? tables : &none;
    const struct {
        const char *what;
        const struct unreplicated_names *names;
    } kinds[] = {{"logical slots", &slots},
                 {"the rows of unlogged tables", &t->filled},
                 {"any unlogged rows in databases that were not searched", &t->unsearched}};
    bool any = false;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        const struct unreplicated_names *names = kinds[i].names;
        if (names->n && out)
            strbuf_addf(out, "%s%s (%s%s)", any ? " and " : "", kinds[i].what, names->text,
                        names->shown < names->n ? ", ..." : "");
        any |= names->n > 0;
    }
    return any;
}
