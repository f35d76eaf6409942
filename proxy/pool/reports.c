#include "reports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pool.h"
#include "server.h"
#include "proxy/core/session/settings.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"

static void add_report(struct server *s, const char *name, const char *value)
{
    struct err e;
    if (!s->news) {
        s->news = malloc(sizeof(*s->news));
        if (!s->news)
            return;
        params_init(s->news);
        if (s->reports)
            params_copy(s->news, &s->reports->p);
    }
    if (params_set(s->news, name, value, &e) < 0)
        return; /* no room: more than any server has to say */
}

void reports_hear(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_parameter m;
    if (decode_parameter_status(body, n, &m) < 0)
        return;
    /* It is of the node, not of the one database that clients see. */
    if (slice_eq(m.name, "in_hot_standby") && !s->pool->group->replication)
        return;
    if (slice_eq(m.name, "server_version"))
        s->major = (int)strtol(m.value.p, NULL, 10);
    add_report(s, m.name.p, m.value.p);
}

void reports_add_default(struct server *s, struct reader *row)
{
    struct slice name, value;
    char n[SETTINGS_VALUE_MAX], v[SETTINGS_VALUE_MAX];
    if (!decode_value_next(row, &name) || !decode_value_next(row, &value) || !value.p ||
        !settings_has_prefix(name))
        return;
    snprintf(n, sizeof(n), "%.*s", (int)name.n, name.p);
    snprintf(v, sizeof(v), "%.*s", (int)value.n, value.p);
    add_report(s, n, v);
}

void reports_settle(struct server *s)
{
    /* A node that has reported nothing at its login gets an empty set: sessions rely on one. */
    const struct params *now = s->news || s->reports ? s->news : params_said(NULL);
    struct params_ref *r = now ? pool_params(s->pool->group, now) : NULL;
    free(s->news);
    s->news = NULL;
    if (!r)
        return;
    params_unref(s->reports);
    s->reports = r;
}

uint64_t reports_user(const struct server *s)
{
    const char *user = params_get(params_said(s->reports), "session_authorization");
    return user ? slice_hash(slice_of(user)) : 0;
}

bool reports_has_setting_flags(const struct server *s)
{
    enum { FIRST_VERSION = 15 };
    return s->major >= FIRST_VERSION;
}

/* Sets have names in lower case. */
static const char *spelled(const char *name)
{
    static const char *const names[] = {"DateStyle", "IntervalStyle", "TimeZone"};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (slice_ieq(slice_of(name), names[i]))
            return names[i];
    return name;
}

void reports_write(struct writer *w, const struct params *p)
{
    uint32_t at = 0;
    const char *n, *v;
    while (params_next(p, &at, &n, &v))
        if (!settings_has_prefix(slice_of(n)))
            encode_parameter_status(w, spelled(n), v);
}

void reports_tell(struct writer *w, const struct params *now, const struct params *told)
{
    uint32_t at = 0;
    const char *n, *v;
    if (params_equal(now, told))
        return;
    while (params_next(now, &at, &n, &v)) {
        const char *before = params_get(told, n);
        /* Nodes may differ in their minor version. */
        const bool differs = strcmp(n, "server_version") == 0
                                 ? before && strtol(before, NULL, 10) != strtol(v, NULL, 10)
                                 : !before || strcmp(before, v) != 0;
        if (differs && !settings_has_prefix(slice_of(n)))
            encode_parameter_status(w, spelled(n), v);
    }
}
