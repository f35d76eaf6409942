#include "pairs.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "replication/base/map.h"

/* Returns the index of the name, which is added without a value if it is new; -1 without memory. */
static int index_of(struct pairs *p, const char *name)
{
    const int known = map_get(p->names, name, strlen(name));
    if (known >= 0)
        return known;
    if (p->n == p->cap) {
        const int cap = p->cap ? 2 * p->cap : 64;
        struct pair *all = realloc(p->all, (size_t)cap * sizeof(*all));
        if (!all)
            return -1;
        p->all = all;
        p->cap = cap;
    }
    char *copy = strdup(name);
    if (!copy || !map_put(&p->names, name, strlen(name), p->n)) {
        free(copy);
        return -1;
    }
    p->all[p->n] = (struct pair){.name = copy};
    return p->n++;
}

bool pairs_put(struct pairs *p, const char *name, const char *value, const struct source_line *at)
{
    char *copy = strdup(value);
    const int i = copy ? index_of(p, name) : -1;
    if (i < 0) {
        free(copy);
        return false;
    }
    free(p->all[i].value);
    p->all[i].value = copy;
    p->all[i].at = at;
    return true;
}

const struct pair *pairs_find(const struct pairs *p, const char *name)
{
    const int i = map_get(p->names, name, strlen(name));
    return i < 0 ? NULL : &p->all[i];
}

const char *pairs_value(const struct pairs *p, const char *name)
{
    const struct pair *found = pairs_find(p, name);
    return found ? found->value : "";
}

bool pairs_is(const struct pairs *p, const char *name, const char *word)
{
    return strcasecmp(pairs_value(p, name), word) == 0;
}

void pairs_fini(struct pairs *p)
{
    for (int i = 0; i < p->n; i++) {
        free(p->all[i].name);
        free(p->all[i].value);
    }
    free(p->all);
    map_free(&p->names);
}
