#include "draft.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/ini.h"
#include "replication/base/map.h"
#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "source.h"

enum { SHOWN_MAX = 72 }; /* of a line that a note is about */
enum { TRIAL_PORT = 7432 };

struct setting {
    char *name, *value;
};

struct section {
    char *name, *comment;
    struct setting *settings;
    int n;
};

struct note {
    char *text;
    bool harmless;
};

struct draft {
    struct section *sections;
    int n, cap;
    struct map *names; /* of sections, to their index */
    struct note *notes;
    int n_notes, cap_notes;
    bool failed, restricted;
    struct err refusal;
};

struct draft *draft_new(void)
{
    return calloc(1, sizeof(struct draft));
}

void draft_free(struct draft *d)
{
    for (int i = 0; d && i < d->n; i++) {
        struct section *s = &d->sections[i];
        for (int k = 0; k < s->n; k++) {
            free(s->settings[k].name);
            free(s->settings[k].value);
        }
        free(s->settings);
        free(s->comment);
        free(s->name);
    }
    for (int i = 0; d && i < d->n_notes; i++)
        free(d->notes[i].text);
    if (!d)
        return;
    free(d->sections);
    free(d->notes);
    map_free(&d->names);
    free(d);
}

int draft_check(const struct draft *d, struct err *e)
{
    if (d->failed)
        return err_set(e, ERR_NOMEM, "out of memory");
    *e = d->refusal;
    return e->code;
}

void draft_out_of_memory(struct draft *d)
{
    d->failed = true;
}

/* The array with room for one more element; NULL without memory, and then the old one is as it was. */
static void *grown(struct draft *d, void *array, int n, int *cap, size_t size)
{
    if (array && n < *cap)
        return array;
    const int more = *cap ? 2 * *cap : 16;
    void *larger = realloc(array, (size_t)more * size);
    d->failed = d->failed || !larger;
    *cap = larger ? more : *cap;
    return larger;
}

static char *copy_of(struct draft *d, const char *text)
{
    char *copy = strdup(text);
    d->failed = d->failed || !copy;
    return copy;
}

static struct section *find(const struct draft *d, const char *name)
{
    const int at = map_get(d->names, name, strlen(name));
    return at < 0 ? NULL : &d->sections[at];
}

/* NULL without memory. */
static struct section *section_of(struct draft *d, const char *name)
{
    struct section *s = find(d, name);
    if (s)
        return s;
    struct section *all = grown(d, d->sections, d->n, &d->cap, sizeof(*s));
    if (!all)
        return NULL;
    d->sections = all;
    s = &all[d->n];
    *s = (struct section){.name = copy_of(d, name)};
    if (!s->name || !map_put(&d->names, name, strlen(name), d->n)) {
        free(s->name);
        d->failed = true;
        return NULL;
    }
    d->n++;
    return s;
}

static struct setting *setting_of(const struct section *s, const char *name)
{
    for (int i = 0; s && i < s->n; i++)
        if (strcmp(s->settings[i].name, name) == 0)
            return &s->settings[i];
    return NULL;
}

/* ---- Settings ----------------------------------------------------------------------------------------------------- */

/* The row of the settings table, of "pool NAME", too; NULL: there is none. */
static const struct conf_setting *find_row(const char *section, const char *name)
{
    return config_setting((struct slice){section, strcspn(section, " ")}, name, NULL);
}

static const struct conf_setting *row_of(const char *section, const char *name)
{
    const struct conf_setting *row = find_row(section, name);
    BUG_ON(!row);
    return row;
}

bool draft_knows(const char *section, const char *name)
{
    return find_row(section, name) != NULL;
}

static bool is_taken(struct draft *d, const struct conf_setting *row, const char *value,
                     struct err *e)
{
    void *scratch = calloc(1, row->offset + row->size);
    const bool taken = scratch && conf_set_value(row, scratch, value, e) == 0;
    d->failed = d->failed || !scratch;
    free(scratch);
    return taken;
}

static void put(struct draft *d, const char *section, const char *name, const char *value)
{
    struct section *s = section_of(d, section);
    struct setting *old = setting_of(s, name);
    if (!s)
        return;
    if (old) {
        free(old->value);
        old->value = copy_of(d, value);
        return;
    }
    struct setting *more = realloc(s->settings, (size_t)(s->n + 1) * sizeof(*more));
    d->failed = d->failed || !more;
    if (!more)
        return;
    s->settings = more;
    s->settings[s->n++] = (struct setting){copy_of(d, name), copy_of(d, value)};
}

bool draft_can_name(struct draft *d, const char *section, const struct source_line *at)
{
    if (strlen(section) <= INI_NAME_BYTES_MAX && !strchr(section, ']'))
        return true;
    draft_note(d, at, false,
               "[%.60s] cannot be written: the name of a section may have %d bytes and no \"]\". "
               "Sections for * hold for what has none of its own.",
               section, INI_NAME_BYTES_MAX);
    return false;
}

/* The default of these settings would protect less than the source, or mean another server. */
static bool is_essential(const char *section, const char *name)
{
    static const char *const names[] = {
        "address", "port", "host",        "dbname",        "user",         "password",
        "monitor", "tls",  "tls_ca_file", "tls_cert_file", "tls_key_file", "tls_crl_file"};
    if (slice_eq_any(slice_of(name), names, ARRAY_LEN(names)))
        return true;
    return strcmp(section, "auth") == 0 || strcmp(section, "server_tls") == 0;
}

bool draft_set(struct draft *d, const char *section, const char *name, const char *value,
               const struct source_line *at)
{
    struct err e = {0};
    if (!is_taken(d, row_of(section, name), value, &e)) {
        if (is_essential(section, name))
            draft_refuse(d, at, "%s of section [%s]: %s", name, section, e.text);
        else
            draft_note(d, at, false, "%s.", e.text);
        return false;
    }
    put(d, section, name, value);
    return true;
}

const char *draft_get(const struct draft *d, const char *section, const char *name)
{
    const struct setting *s = setting_of(find(d, section), name);
    return s ? s->value : NULL;
}

void draft_unset(struct draft *d, const char *section, const char *name)
{
    struct section *s = find(d, section);
    struct setting *old = setting_of(s, name);
    if (!old)
        return;
    free(old->name);
    free(old->value);
    s->n--;
    memmove(old, old + 1, (size_t)(s->settings + s->n - old) * sizeof(*old));
}

void draft_copy(struct draft *d, const char *from, const char *to)
{
    const struct section *s = find(d, from);
    for (int i = 0; s && i < s->n; i++) {
        put(d, to, s->settings[i].name, s->settings[i].value);
        s = find(d, from); /* it may have moved */
    }
}

/* A bare number gets its unit; half a second is written in milliseconds. */
static const char *duration(const char *value, const char *unit, char *out, size_t cap)
{
    char *end;
    const double v = strtod(value, &end);
    if (end == value || *end || v < 0 || v > 1e12 || strspn(value, "0123456789.") != strlen(value))
        return value;
    if (unit || v == (double)(long long)v)
        snprintf(out, cap, "%lld%s", (long long)v, v > 0 ? unit ? unit : "s" : "");
    else
        snprintf(out, cap, "%lldms", (long long)(v * 1000));
    return out;
}

void draft_take(struct draft *d, const struct foreign_name *f, const char *section,
                const char *value, const struct source_line *at)
{
    char text[64];
    if (!f->setting) {
        draft_note(d, at, f->harmless, "%s", f->advice);
        return;
    }
    if (!section)
        section = f->section;
    if (f->theirs && slice_ieq(slice_of(value), f->theirs))
        value = f->ours;
    else if (row_of(section, f->setting)->type == CONF_DURATION)
        value = duration(value, f->unit, text, sizeof(text));
    (void)draft_set(d, section, f->setting, value, at);
}

/* ---- Comments and notes ------------------------------------------------------------------------------------------- */

void draft_comment(struct draft *d, const char *section, const char *fmt, ...)
{
    char text[1024], *all = NULL;
    struct section *s = section_of(d, section);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (!s || asprintf(&all, "%s%s\n", s->comment ? s->comment : "", text) < 0) {
        d->failed = true;
        return;
    }
    free(s->comment);
    s->comment = all;
}

/* How many bytes of a line a note quotes: whole characters, and never a secret. */
static int shown(const char *text)
{
    static const char *const secrets[] = {"passw",  "passphrase", "authkey", "auth ",
                                          "auth\t", "secret",     "setenv",  "authorization"};
    size_t n = strnlen(text, SHOWN_MAX);
    for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
        const char *word = strcasestr(text, secrets[i]);
        const size_t end = word ? (size_t)(word - text) + strcspn(word, "= \t") : n;
        n = end < n ? end : n;
    }
    while (n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80)
        n--;
    return (int)n;
}

void draft_refuse(struct draft *d, const struct source_line *at, const char *fmt, ...)
{
    char why[ERR_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    if (d->refusal.code)
        return;
    if (at)
        err_set(&d->refusal, ERR_INVALID, "%.100s:%d: %s", at->file, at->line, why);
    else
        err_set(&d->refusal, ERR_INVALID, "%s", why);
}

void draft_restrict(struct draft *d, const struct source_line *at, const char *fmt, ...)
{
    char why[768];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    d->restricted = true;
    draft_note(d, at, false,
               "%s Until you change their address, listeners accept only clients on this machine.",
               why);
}

bool draft_is_restricted(const struct draft *d)
{
    return d->restricted;
}

void draft_note(struct draft *d, const struct source_line *at, bool harmless, const char *fmt, ...)
{
    char why[1024], *text = NULL;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    struct note *all = grown(d, d->notes, d->n_notes, &d->cap_notes, sizeof(*all));
    if (!all)
        return;
    d->notes = all;
    const int n = at ? shown(at->text) : 0;
    if (at ? asprintf(&text, "%s:%d: %.*s%s\n%s", at->file, at->line, n, at->text,
                      at->text[n] ? "..." : "", why) < 0
           : asprintf(&text, "\n%s", why) < 0) {
        d->failed = true;
        return;
    }
    d->notes[d->n_notes++] = (struct note){text, harmless};
}

static int count_notes(const struct draft *d, bool harmless)
{
    int n = 0;
    for (int i = 0; i < d->n_notes; i++)
        n += d->notes[i].harmless == harmless;
    return n;
}

/* ---- The file ----------------------------------------------------------------------------------------------------- */

/* Each note follows an empty line. Every line begins with `mark`. */
static void print_notes(const struct draft *d, bool harmless, const char *mark, FILE *out)
{
    char indent[16];
    (void)snprintf(indent, sizeof(indent), "%s    ", mark);
    for (int i = 0; i < d->n_notes; i++) {
        const char *text = d->notes[i].text, *why = strrchr(text, '\n') + 1;
        if (d->notes[i].harmless != harmless)
            continue;
        fprintf(out, "%.1s\n", mark);
        if (why > text + 1)
            fprintf(out, "%s%.*s\n", mark, (int)(why - 1 - text), text);
        conf_print_wrapped(out, indent, why);
    }
}

void draft_print_notes(const struct draft *d, FILE *out)
{
    print_notes(d, false, "", out);
}

/* The command that starts tanist while the old program still has its ports. */
static void print_trial_command(const struct draft *d, FILE *out)
{
    int port = TRIAL_PORT;
    fputs("# To try it beside the old program:\n#   tanist serve -c FILE", out);
    for (int i = 0; i < d->n; i++)
        if (slice_starts(slice_of(d->sections[i].name), "listen "))
            fprintf(out, " --set listen.%s.port=%d", strchr(d->sections[i].name, ' ') + 1, port++);
    fputc('\n', out);
}

static void print_section(const struct section *s, FILE *out)
{
    if (s->n == 0 && !s->comment)
        return;
    fputc('\n', out);
    for (const char *p = s->comment; p && *p; p += strcspn(p, "\n") + 1) {
        char line[1024];
        (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(p, "\n"), p);
        conf_print_wrapped(out, "# ", line);
    }
    fprintf(out, "[%s]\n", s->name);
    for (int i = 0; i < s->n; i++) {
        fprintf(out, "%s = ", s->settings[i].name);
        conf_print_value(out, s->settings[i].value);
        fputc('\n', out);
    }
}

void draft_print(const struct draft *d, const char *file, FILE *out)
{
    int n;
    const struct conf_section *kinds = config_sections(&n);
    fprintf(out, "# Configuration of tanist, made from %s. `tanist check -c FILE` checks it.\n",
            file);
    print_trial_command(d, out);
    if (count_notes(d, false) > 0)
        fputs("#\n# Not taken over, or not certain. Check each of these:\n", out);
    print_notes(d, false, "# ", out);
    for (int i = 0; i < n; i++)
        for (int k = 0; k < d->n; k++) {
            const char *name = d->sections[k].name;
            const size_t kind = strcspn(name, " ");
            if (strlen(kinds[i].kind) == kind && strncmp(kinds[i].kind, name, kind) == 0)
                print_section(&d->sections[k], out);
        }
    if (count_notes(d, true) > 0)
        fputs("\n#\n# Not needed any more:\n", out);
    print_notes(d, true, "# ", out);
}
