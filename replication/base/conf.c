/* Loading: files, environment and --set are read in that order into the caller's structs, each overriding what came before. */
#include "conf.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "bug.h"
#include "conf_private.h"
#include "ini.h"
#include "map.h"
#include "str.h"

enum { SECTIONS_MAX = 64, NAME_MAX_BYTES = 128 };

enum level { LEVEL_DEFAULT = 0, LEVEL_FILE, LEVEL_ENVIRONMENT, LEVEL_SET };

/* A setting that was given: the key of load's map, for required ones and for repeats. */
struct given {
    const struct conf_setting *setting;
    const void *instance;
};

/* The section in which an include stands, for when the included file ends. */
struct outer {
    const char *kind;
    bool refused;
    char name[NAME_MAX_BYTES];
};

struct load {
    void *root;
    const struct conf_section *sections;
    int n_sections;
    struct conf_diags *diags;
    enum level level;
    /* The section being read. Several rows of the table may share one kind (two modules, one section), hence arrays. */
    const char *kind; /* NULL: none, or one that was refused */
    bool refused;     /* its settings are not worth further errors */
    char name[NAME_MAX_BYTES];
    void *instances[SECTIONS_MAX];
    struct outer outer[INI_DEPTH_MAX]; /* of the files that include the present one */
    int depth;
    struct map *given; /* to the enum level */
};

/* ---- Diagnostics ---- */

/* A line that could not be read makes other errors: its value is missing, say. They would only hide the cause. */
static bool follows_from_another(const struct conf_diags *diags, const struct conf_where *where)
{
    for (int i = 0; where->line && i < diags->n_read; i++) {
        const struct conf_diag *d = &diags->d[i];
        if (!d->warning && d->where.line == where->line && strcmp(d->where.file, where->file) == 0)
            return true;
    }
    return false;
}

static void add(struct conf_diags *diags, const struct conf_where *where, bool warning,
                const char *text)
{
    if (!warning)
        diags->n_errors++;
    if (diags->n == CONF_DIAGS_MAX) {
        diags->more = true;
        return;
    }
    struct conf_diag *d = &diags->d[diags->n++];
    d->where = *where;
    d->warning = warning;
    (void)str_copy(d->text, sizeof(d->text), text);
}

PRINTF_LIKE(3, 4)
static void add_error(struct load *l, const struct ini_where *at, const char *fmt, ...)
{
    struct conf_where where = {.line = at->line, .column = at->column};
    (void)str_copy(where.file, sizeof(where.file), at->file);
    char text[ERR_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    add(l->diags, &where, false, text);
}

void conf_diag_add(struct conf_diags *diags, bool warning, const char *section, const char *setting,
                   const char *fmt, ...)
{
    struct conf_where where = {.line = 0};
    if (section && diags->src && diags->n < CONF_DIAGS_MAX) /* the sources are read for it */
        where = conf_place_of(diags->src, section, setting ? setting : "");
    if (follows_from_another(diags, &where))
        return;
    char text[ERR_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (section)
        strbuf_addf(&b, "[%s]: ", section);
    if (setting && *setting)
        strbuf_addf(&b, "%s ", setting);
    va_list ap;
    va_start(ap, fmt);
    strbuf_vaddf(&b, fmt, ap);
    va_end(ap);
    add(diags, &where, warning, text);
}

void conf_diags_print(const struct conf_diags *diags, FILE *out)
{
    for (int i = 0; i < diags->n; i++) {
        const struct conf_diag *d = &diags->d[i];
        if (d->where.file[0])
            fprintf(out, "%s:", d->where.file);
        if (d->where.line)
            fprintf(out, "%d:%d:", d->where.line, d->where.column);
        fprintf(out, "%s%s: %s\n", d->where.file[0] ? " " : "", d->warning ? "warning" : "error",
                d->text);
    }
    if (diags->more)
        fprintf(out, "(more errors; only the first %d are shown)\n", CONF_DIAGS_MAX);
}

/* ---- Finding names ---- */

static const char *kind_at(const void *arg, int i)
{
    const struct load *l = arg;
    return l->sections[i].kind;
}

static const char *setting_at(const void *arg, int i)
{
    const struct conf_section *sec = arg;
    return sec->settings[i].name;
}

static const struct conf_setting *find_setting(const struct conf_section *sec, const char *name)
{
    for (int i = 0; i < sec->n_settings; i++) {
        if (slice_ieq(slice_of(name), sec->settings[i].name))
            return &sec->settings[i];
    }
    return NULL;
}

static const struct conf_section *find_kind(const struct load *l, struct slice kind)
{
    for (int i = 0; i < l->n_sections; i++) {
        if (slice_ieq(kind, l->sections[i].kind))
            return &l->sections[i];
    }
    return NULL;
}

static bool is_foreign(const struct load *l, const char *section, const char *setting,
                       char out[ERR_TEXT_MAX])
{
    const struct conf_source *src = l->diags->src;
    return src->foreign && src->foreign(section, setting, out, ERR_TEXT_MAX);
}

/* An unknown setting: the section where the name does exist, what another program's name means here, or the nearest name in
 * this section. */
static void unknown_setting(struct load *l, const struct ini_where *at, const char *name)
{
    char instead[ERR_TEXT_MAX];
    const char *near = NULL;
    for (int i = 0; i < l->n_sections && !near; i++) {
        if (strcmp(l->sections[i].kind, l->kind) == 0)
            near = conf_nearest(name, setting_at, &l->sections[i], l->sections[i].n_settings);
    }
    for (int i = 0; i < l->n_sections; i++) {
        if (find_setting(&l->sections[i], name)) {
            add_error(l, at, "unknown setting \"%s\" in section [%s]: it belongs to section [%s%s]",
                      name, l->kind, l->sections[i].kind, l->sections[i].named ? " NAME" : "");
            return;
        }
    }
    if (is_foreign(l, l->kind, name, instead))
        add_error(l, at, "unknown setting \"%s\" in section [%s]: %s", name, l->kind, instead);
    else if (near)
        add_error(l, at, "unknown setting \"%s\" in section [%s]: did you mean \"%s\"?", name,
                  l->kind, near);
    else
        add_error(l, at, "unknown setting \"%s\" in section [%s]", name, l->kind);
}

/* ---- Instances ---- */

/* Instances of all rows of one kind, with their defaults if they are new. False after an error. */
static bool open_instances(struct load *l, const struct ini_where *at)
{
    for (int i = 0; i < l->n_sections; i++) {
        const struct conf_section *sec = &l->sections[i];
        l->instances[i] = NULL;
        if (strcmp(sec->kind, l->kind) != 0)
            continue;
        bool is_new = false;
        struct err e = {0};
        l->instances[i] =
            sec->get ? sec->get(l->root, l->name, &is_new, &e) : (char *)l->root + sec->offset;
        if (!l->instances[i]) {
            add_error(l, at, "section [%s%s%s]: %s", l->kind, *l->name ? " " : "", l->name, e.text);
            return false;
        }
        /* An unnamed section exists from the start (make_unnamed), whatever its getter says later. */
        if (!sec->named)
            is_new = l->level == LEVEL_DEFAULT;
        for (int j = 0; is_new && j < sec->n_settings; j++)
            conf_field_default(&sec->settings[j], conf_field(&sec->settings[j], l->instances[i]));
    }
    return true;
}

/* Makes [kind name] the present section. */
static bool enter(struct load *l, const struct ini_where *at, struct slice kind, struct slice name)
{
    char word[NAME_MAX_BYTES];
    l->kind = NULL;
    l->refused = true;
    (void)snprintf(word, sizeof(word), "%.*s", (int)(kind.n < 64 ? kind.n : 64), kind.p);
    const struct conf_section *sec = find_kind(l, kind);
    if (!sec) {
        const char *near = conf_nearest(word, kind_at, l, l->n_sections);
        char instead[ERR_TEXT_MAX];
        if (is_foreign(l, word, NULL, instead))
            add_error(l, at, "unknown section [%s]: %s", word, instead);
        else if (near)
            add_error(l, at, "unknown section [%s]: did you mean [%s]?", word, near);
        else
            add_error(l, at, "unknown section [%s]", word);
        return false;
    }
    if (sec->named != (name.n > 0)) {
        if (sec->named)
            add_error(l, at, "section [%s] needs a name: [%s NAME]", sec->kind, sec->kind);
        else
            add_error(l, at, "section [%s] takes no name", sec->kind);
        return false;
    }
    if (!slice_copy(l->name, sizeof(l->name), name)) {
        add_error(l, at, "the name of section [%s] is too long", sec->kind);
        return false;
    }
    l->kind = sec->kind;
    if (!open_instances(l, at)) {
        l->kind = NULL;
        return false;
    }
    l->refused = false;
    return true;
}

/* ---- Assignments ---- */

/* The level at which it was given last; MAP_ABSENT: not at all. */
static int given_at(const struct load *l, const struct conf_setting *s, const void *instance)
{
    const struct given key = {s, instance};
    return map_get(l->given, &key, sizeof(key));
}

/* at[0] is the key's place, at[1] the value's. text NULL: it could not be read, which was told. */
static void assign(struct load *l, const struct ini_where at[2], const struct conf_setting *s,
                   void *instance, const char *text)
{
    char joined[CONF_VALUE_MAX];
    struct err e = {0};
    const struct given key = {s, instance};
    const char *old = conf_field(s, instance);
    if (text && given_at(l, s, instance) == (int)l->level && (s->flags & CONF_REPEAT) && *old) {
        struct strbuf b;
        BUG_ON(s->type != CONF_STRING);
        strbuf_init(&b, joined, sizeof(joined));
        strbuf_addf(&b, "%s,%s", old, text);
        if (b.truncated) {
            add_error(l, &at[1], "%s: all values together are longer than %d bytes", s->name,
                      CONF_VALUE_MAX - 1);
            return;
        }
        text = joined;
    }
    if (text && conf_set_value(s, instance, text, &e) != 0)
        add_error(l, &at[1], "%s", e.text);
    if (!map_put(&l->given, &key, sizeof(key), (int)l->level))
        add_error(l, &at[0], "out of memory");
}

static void set_by_name(struct load *l, const struct ini_where at[2], const char *name,
                        const char *text)
{
    for (int i = 0; i < l->n_sections; i++) {
        const struct conf_setting *s = l->instances[i] ? find_setting(&l->sections[i], name) : NULL;
        if (s) {
            assign(l, at, s, l->instances[i], text);
            return;
        }
    }
    unknown_setting(l, &at[0], name);
}

/* ---- Files ---- */

static void on_section(void *arg, const struct ini_where *at, const char *section)
{
    struct load *l = arg;
    const struct slice all = slice_of(section);
    size_t n = 0;
    if (!section) {
        l->kind = NULL;
        l->refused = true;
        return;
    }
    while (n < all.n && section[n] != ' ' && section[n] != '\t')
        n++;
    (void)enter(l, at, (struct slice){section, n},
                slice_trim((struct slice){section + n, all.n - n}));
}

/* Old code pages: names in it would be other names, and the file says not which one it is. */
static void warn_encoding(struct load *l, const struct ini_where *at, const char *name,
                          const char *value)
{
    const size_t n = value ? strlen(value) : 0;
    size_t i = 0, len = 1;
    while (i < n && (len = str_utf8_len(value + i, n - i)) > 0)
        i += len;
    if (len > 0)
        return;
    struct conf_where where = {.line = at->line, .column = at->column};
    (void)str_copy(where.file, sizeof(where.file), at->file);
    char text[ERR_TEXT_MAX];
    (void)snprintf(text, sizeof(text), "%s is not in UTF-8: save the file as UTF-8", name);
    add(l->diags, &where, true, text);
}

static void on_value(void *arg, const struct ini_where at[2], const char *name, const char *value)
{
    struct load *l = arg;
    warn_encoding(l, &at[1], name, value);
    if (l->kind)
        set_by_name(l, at, name, value);
    else if (!l->refused)
        add_error(l, &at[0], "setting \"%s\" stands before the first section", name);
}

static void on_error(void *arg, const struct ini_where *at, const char *text)
{
    add_error(arg, at, "%s", text);
}

static void on_include(void *arg, bool begin)
{
    struct load *l = arg;
    const struct ini_where nowhere = {.file = ""};
    if (begin) {
        BUG_ON(l->depth == INI_DEPTH_MAX);
        struct outer *o = &l->outer[l->depth++];
        o->kind = l->kind;
        o->refused = l->refused;
        memcpy(o->name, l->name, sizeof(o->name));
        l->kind = NULL;
        l->refused = false;
        return;
    }
    BUG_ON(l->depth == 0);
    const struct outer *o = &l->outer[--l->depth];
    l->kind = o->kind;
    l->refused = o->refused;
    memcpy(l->name, o->name, sizeof(l->name));
    if (l->kind)
        BUG_ON(!open_instances(l, &nowhere)); /* they exist */
}

static void load_file(struct load *l, const char *path)
{
    const struct ini_sink sink = {on_section, on_value, on_include, on_error, l};
    l->level = LEVEL_FILE;
    l->kind = NULL;
    l->refused = false;
    ini_read_stamped(path, &sink, l->diags->src->read);
}

/* ---- Environment and --set ---- */

/* For a Service named tanist-http, Kubernetes gives every pod of the namespace TANIST_HTTP_PORT=tcp://10.0.0.1:8432. */
static bool is_service_link(const char *variable, struct slice value)
{
    return strcmp(strrchr(variable, '_'), "_PORT") == 0 &&
           (slice_starts(value, "tcp://") || slice_starts(value, "udp://") ||
            slice_starts(value, "sctp://"));
}

static void load_environment(struct load *l)
{
    l->level = LEVEL_ENVIRONMENT;
    for (int i = 0; i < l->n_sections; i++) {
        const struct conf_section *sec = &l->sections[i];
        for (int j = 0; !sec->named && j < sec->n_settings; j++) {
            char var[NAME_MAX_BYTES];
            (void)snprintf(var, sizeof(var), "TANIST_%s_%s", sec->kind, sec->settings[j].name);
            for (char *c = var; *c; c++) {
                if (*c >= 'a' && *c <= 'z')
                    *c = (char)(*c - 'a' + 'A');
            }
            const char *text = getenv(var);
            if (!text || is_service_link(var, slice_of(text)))
                continue;
            char place[sizeof(var) + 16];
            (void)snprintf(place, sizeof(place), "environment: %s", var);
            const struct ini_where at[2] = {{.file = place}, {.file = place}};
            if (enter(l, &at[0], slice_of(sec->kind), slice_of("")))
                assign(l, at, &sec->settings[j], l->instances[i], text);
        }
    }
}

/* "section.name=value", "section NAME.name=value" or "section.NAME.name=value"; NAME may have dots itself. */
static void load_set(struct load *l, int number, const char *set)
{
    const char *equals = strchr(set, '=');
    struct ini_where at[2] = {{.file = "--set", .line = number, .column = 1},
                              {.file = "--set", .line = number}};
    const char *dot = equals ? equals : set;
    while (dot > set && *dot != '.')
        dot--;
    if (!equals || dot == set) {
        add_error(l, &at[0], "\"%.64s\": expected section.name=value", set);
        return;
    }
    char name[NAME_MAX_BYTES];
    const struct slice key = slice_trim((struct slice){dot + 1, (size_t)(equals - dot - 1)});
    const struct slice section = slice_trim((struct slice){set, (size_t)(dot - set)});
    (void)snprintf(name, sizeof(name), "%.*s",
                   (int)(key.n < sizeof(name) ? key.n : sizeof(name) - 1), key.p);

    size_t n = 0;
    while (n < section.n && section.p[n] != ' ' && section.p[n] != '.')
        n++;
    const size_t after = n < section.n ? n + 1 : n;
    if (!enter(l, &at[0], (struct slice){section.p, n},
               slice_trim((struct slice){section.p + after, section.n - after})))
        return;
    at[0].column = (int)(key.p - set) + 1;
    at[1].column = (int)(equals + 1 - set) + 1;
    set_by_name(l, at, name, equals + 1);
}

/* ---- All together ---- */

static void make_unnamed(struct load *l)
{
    const struct ini_where at = {.file = "default"};
    for (int i = 0; i < l->n_sections; i++) {
        if (!l->sections[i].named)
            (void)enter(l, &at, slice_of(l->sections[i].kind), slice_of(""));
    }
}

static void check_required(struct load *l)
{
    for (int i = 0; i < l->n_sections; i++) {
        const struct conf_section *sec = &l->sections[i];
        const char *name = "";
        const void *instance;
        for (int k = 0; (instance = conf_instance(sec, l->root, k, &name)) != NULL; k++) {
            char section[2 * NAME_MAX_BYTES];
            (void)snprintf(section, sizeof(section), "%s%s%s", sec->kind, *name ? " " : "", name);
            for (int j = 0; j < sec->n_settings; j++) {
                const struct conf_setting *s = &sec->settings[j];
                if ((s->flags & CONF_REQUIRED) && !(s->def && *s->def) &&
                    given_at(l, s, instance) == MAP_ABSENT)
                    conf_diag_add(l->diags, false, section, s->name, "must be set");
            }
        }
    }
}

int conf_load(void *root, const struct conf_section *sections, int n_sections,
              const struct conf_source *src, struct conf_diags *diags)
{
    BUG_ON(n_sections > SECTIONS_MAX);
    struct load l = {.root = root, .sections = sections, .n_sections = n_sections, .diags = diags};
    diags->src = src;
    diags->n = diags->n_errors = diags->n_read = 0;
    diags->more = false;

    make_unnamed(&l);
    if (src->file)
        load_file(&l, src->file);
    if (src->environment)
        load_environment(&l);
    l.level = LEVEL_SET;
    for (int i = 0; i < src->n_sets; i++)
        load_set(&l, i + 1, src->sets[i]);
    diags->n_read = diags->n;
    check_required(&l);
    map_free(&l.given);
    return diags->n_errors ? ERR_INVALID : 0;
}

const void *conf_instance(const struct conf_section *s, const void *root, int i, const char **name)
{
    if (s->at)
        return s->at(root, i, name);
    *name = "";
    return i == 0 ? (const char *)root + s->offset : NULL;
}

const struct conf_section *conf_find_section(const struct conf_section *s, int n, const char *kind)
{
    for (int i = 0; i < n; i++)
        if (strcmp(s[i].kind, kind) == 0)
            return &s[i];
    return NULL;
}

void *conf_add_instance(const struct conf_section *s, void *root, const char *name, struct err *e)
{
    bool is_new = false;
    BUG_ON(!s || !s->named);
    void *instance = s->get(root, name, &is_new, e);
    for (int i = 0; instance && is_new && i < s->n_settings; i++)
        conf_field_default(&s->settings[i], conf_field(&s->settings[i], instance));
    return instance;
}
