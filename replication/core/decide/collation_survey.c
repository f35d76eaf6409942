#include "collation_survey.h"

#include <stdlib.h>
#include <string.h>

enum { NAMES_SHOWN = 5 };

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct collation_database *)a)->name,
                  ((const struct collation_database *)b)->name);
}

struct collation_database *collation_survey_find(const struct collation_survey *s, const char *name)
{
    struct collation_database key;
    if (s->n == 0 || !str_copy(key.name, sizeof(key.name), name))
        return NULL;
    return bsearch(&key, s->databases, (size_t)s->n, sizeof(key), by_name);
}

void collation_survey_carry(const struct collation_survey *before, const char *name,
                            struct collation_database *out)
{
    const struct collation_database *known = collation_survey_find(before, name);
    *out = known ? *known
                 : (struct collation_database){
                       .used = COLLATION_ALL, .indexed = COLLATION_ALL, .stale = true};
    out->due = true;
    (void)str_copy(out->name, sizeof(out->name), name);
}

void collation_survey_sort(struct collation_survey *s)
{
    if (s->n > 0)
        qsort(s->databases, (size_t)s->n, sizeof(*s->databases), by_name);
}

static unsigned set_of(const struct collation_database *d, enum collation_set set)
{
    return set == COLLATIONS_USED ? d->used : d->indexed;
}

unsigned collation_survey_union(const struct collation_survey *s, enum collation_set set)
{
    unsigned libraries = s->listed ? 0 : COLLATION_ALL;
    for (int i = 0; i < s->n; i++)
        libraries |= set_of(&s->databases[i], set);
    return libraries;
}

/* A name must not begin a line of its own. */
static void add_name(struct strbuf *out, const char *name)
{
    for (size_t left = strlen(name); left > 0;) {
        const size_t len = str_utf8_len(name, left), step = len ? len : 1;
        strbuf_add_visible_char(out, name, len);
        name += step;
        left -= step;
    }
}

void collation_survey_names(const struct collation_survey *s, enum collation_set set,
                            unsigned libraries, struct strbuf *out)
{
    int all = 0, shown = 0;
    for (int i = 0; i < s->n; i++)
        all += (set_of(&s->databases[i], set) & libraries) != 0;
    strbuf_adds(out, !s->listed ? "every database" : all == 1 ? "database" : "databases");
    for (int i = 0; i < s->n && shown < NAMES_SHOWN; i++) {
        if (!(set_of(&s->databases[i], set) & libraries))
            continue;
        strbuf_adds(out, shown++ ? ", " : " ");
        add_name(out, s->databases[i].name);
    }
    if (all > shown)
        strbuf_addf(out, " and %d more", all - shown);
}

void collation_survey_publish(const struct collation_survey *s, struct topology *t)
{
    unsigned other = 0;
    for (int i = 0; i < t->n_nodes; i++)
        other |= t->nodes[i].other_collations;
    t->other_collations = other != 0;
    t->n_databases = 0;
    for (int i = 0; i < s->n && t->n_databases < TOPO_DATABASES_MAX; i++) {
        const struct collation_database *d = &s->databases[i];
        if (!d->stale && (other & ~(unsigned)d->used))
            t->databases[t->n_databases++] = (struct topo_database){
                .hash = slice_hash(slice_of(d->name)), .collations = d->used};
    }
}
