#include "params.h"

#include <string.h>

static int name_cmp(const char *a, const char *b)
{
    while (*a && str_lower(*a) == str_lower(*b)) {
        a++;
        b++;
    }
    return (unsigned char)str_lower(*a) - (unsigned char)str_lower(*b);
}

void params_init(struct params *p)
{
    p->hash = 0;
    p->n = p->len = 0;
}

void params_copy(struct params *to, const struct params *from)
{
    to->hash = from->hash;
    to->n = from->n;
    to->len = from->len;
    memcpy(to->kv, from->kv, from->len);
}

bool params_next(const struct params *p, uint32_t *at, const char **name, const char **value)
{
    if (*at >= p->len)
        return false;
    *name = p->kv + *at;
    *value = *name + strlen(*name) + 1;
    *at = (uint32_t)(*value + strlen(*value) + 1 - p->kv);
    return true;
}

const char *params_get(const struct params *p, const char *name)
{
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(p, &at, &n, &v))
        if (name_cmp(n, name) == 0)
            return v;
    return NULL;
}

uint64_t params_analysis_key(const struct params *p)
{
    static const char *const names[] = {"array_nulls",
                                        "backslash_quote",
                                        "client_encoding",
                                        "datestyle",
                                        "default_text_search_config",
                                        "intervalstyle",
                                        "lc_monetary",
                                        "standard_conforming_strings",
                                        "timezone",
                                        "timezone_abbreviations",
                                        "transform_null_equals",
                                        "xmloption"};
    uint64_t key = 0;
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(p, &at, &n, &v))
        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
            if (name_cmp(n, names[i]) == 0)
                key = (key * UINT64_C(0x9e3779b97f4a7c15)) ^ slice_hash(slice_of(v)) ^ (i + 1);
    return key;
}

/* Literals are read, and the use of schemas and inlined functions is allowed, only once. */
static const char *const plan_settings[] = {"array_nulls",
                                            "datestyle",
                                            "intervalstyle",
                                            "lc_monetary",
                                            "role",
                                            "session_authorization",
                                            "timezone",
                                            "timezone_abbreviations",
                                            "transform_null_equals",
                                            "xmloption"};

bool params_shapes_plans(struct slice name)
{
    return slice_ieq_any(name, plan_settings, ARRAY_LEN(plan_settings));
}

uint64_t params_plan_key(const struct params *set, const struct params *reported)
{
    uint64_t key = 0;
    for (size_t i = 0; i < ARRAY_LEN(plan_settings); i++) {
        const char *value = params_get(reported, plan_settings[i]);
        value = value ? value : params_get(set, plan_settings[i]);
        key = key * UINT64_C(0x9e3779b97f4a7c15) + (value ? slice_hash(slice_of(value)) : 1);
    }
    return key | 1;
}

static void params_cut(struct params *p, uint32_t from, uint32_t to)
{
    memmove(p->kv + from, p->kv + to, p->len - to);
    p->len -= to - from;
    p->n--;
}

static void rehash(struct params *p)
{
    p->hash = p->len ? slice_hash((struct slice){p->kv, p->len}) : 0;
}

void params_remove(struct params *p, const char *name)
{
    uint32_t at = 0, prev = 0;
    const char *n, *v;
    for (; params_next(p, &at, &n, &v); prev = at)
        if (name_cmp(n, name) == 0) {
            params_cut(p, prev, at);
            rehash(p);
            return;
        }
}

/* PostgreSQL still accepts two old names of settings. Source: map_old_guc_names in guc.c. */
static const char *present_name(const char *name)
{
    return name_cmp(name, "sort_mem") == 0     ? "work_mem"
           : name_cmp(name, "vacuum_mem") == 0 ? "maintenance_work_mem"
                                               : name;
}

int params_set(struct params *p, const char *name, const char *value, struct err *e)
{
    name = present_name(name);
    const size_t nn = strlen(name) + 1, nv = strlen(value) + 1;
    uint32_t at = 0, prev = 0;
    const char *n, *v;
    bool there = false;
    for (; params_next(p, &at, &n, &v); prev = at) {
        const int c = name_cmp(n, name);
        there = c == 0;
        if (c >= 0)
            break;
    }
    const uint32_t gone = there ? at - prev : 0;
    if (p->n - there >= PARAMS_MAX || p->len - gone + nn + nv > PARAMS_BYTES_MAX)
        return err_set(e, ERR_LIMIT, "too many settings");
    if (there)
        params_cut(p, prev, at);
    memmove(p->kv + prev + nn + nv, p->kv + prev, p->len - prev);
    for (size_t i = 0; i < nn; i++)
        p->kv[prev + i] = str_lower(name[i]);
    memcpy(p->kv + prev + nn, value, nv);
    p->len += (uint32_t)(nn + nv);
    p->n++;
    rehash(p);
    return 0;
}

/* One white-space separated word with backslash escapes; false at the end. */
static bool next_word(const char **s, char *out, size_t cap, bool *too_long)
{
    const char *p = *s;
    while (*p == ' ' || *p == '\t' || *p == '\n' || *p == '\r')
        p++;
    if (!*p)
        return false;
    size_t n = 0;
    for (; *p && *p != ' ' && *p != '\t' && *p != '\n' && *p != '\r'; p++) {
        if (*p == '\\' && p[1])
            p++;
        if (n + 1 < cap)
            out[n++] = *p;
        else
            *too_long = true;
    }
    out[n] = 0;
    *s = p;
    return true;
}

int params_set_options(struct params *p, const char *options, struct err *e)
{
    char word[PARAMS_BYTES_MAX];
    bool too_long = false;
    while (next_word(&options, word, sizeof(word), &too_long)) {
        const char *pair = NULL;
        if (strncmp(word, "--", 2) == 0)
            pair = word + 2;
        else if (strncmp(word, "-c", 2) == 0 && word[2])
            pair = word + 2;
        else if (strcmp(word, "-c") == 0 && next_word(&options, word, sizeof(word), &too_long))
            pair = word;
        char *eq = pair ? strchr(word, '=') : NULL;
        if (!eq || too_long)
            return err_set(e, ERR_INVALID, "option \"%.60s\" is not supported: only -c name=value",
                           word);
        *eq = 0;
        for (char *c = word; *c; c++)
            if (*c == '-')
                *c = '_';
        const char *name = pair == word ? word : word + 2;
        const int rc = params_set(p, name, eq + 1, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

bool params_left_behind(const char *name, const char *value)
{
    return *value == 0 && strchr(name, '.');
}

bool params_plain_ascii(const struct params *p)
{
    return slice_is_ascii((struct slice){p->kv, p->len});
}

bool params_fragile(const struct params *want)
{
    static const char *const names[] = {"role",
                                        "session_authorization",
                                        "default_tablespace",
                                        "temp_tablespaces",
                                        "lc_messages",
                                        "session_replication_role",
                                        "default_table_access_method",
                                        "lc_monetary",
                                        "lc_numeric",
                                        "lc_time",
                                        "default_text_search_config"};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (params_get(want, names[i]))
            return true;
    return false;
}
