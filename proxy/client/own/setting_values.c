#include "setting_values.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/quantity.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/state/client.h"
#include "own_answers.h"
#include "proxy/core/takeover/carried.h"

enum { FIRST = SETTINGS_UNKNOWN + 1, LAST = SETTINGS_LAST_WRITABLE, MESSAGE_MAX = 200 };

const char setting_values_hint[] = "SET takes tanist.consistency, max_lag, route and floor.";

/* By enum route_mode - 1. */
static const char *const routes[] = {"auto", "primary", "replica"};

/* -- values --------------------------------------------------------------------------------------- */

const char *setting_values_route_name(int route)
{
    BUG_ON(route < 1 || route > (int)ARRAY_LEN(routes));
    return routes[route - 1];
}

/* Stores a valid value in own or floor and returns NULL; else returns the error message. */
static const char *parse(enum settings_name name, const char *value, struct own_settings *own,
                         struct freshness *floor)
{
    switch ((int)name) {
    case SETTINGS_CONSISTENCY:
        return consistency_parse(slice_of(value), &own->level)
                   ? NULL
                   : "tanist.consistency takes eventual, session, acknowledged, bounded, global or "
                     "primary";
    case SETTINGS_MAX_LAG:
        own->has_max_lag = quantity_duration(slice_of(value), USEC_PER_MS, &own->max_lag);
        return own->has_max_lag ? NULL : "tanist.max_lag takes a time such as 500ms or 2s";
    case SETTINGS_ROUTE:
        for (size_t i = 0; i < ARRAY_LEN(routes); i++)
            if (slice_ieq(slice_of(value), routes[i])) {
                own->route = (int)i + 1;
                return NULL;
            }
        return "tanist.route takes auto, primary or replica";
    case SETTINGS_FLOOR:
        return freshness_take_token(floor, value) == 0
                   ? NULL
                   : "tanist.floor takes what SHOW tanist.floor gives, such as 1/0/3000148";
    default:
        BUG("the setting is not writable");
    }
}

const char *setting_values_check(enum settings_name name, const char *value)
{
    struct own_settings own = {0};
    struct freshness floor = {0};
    return parse(name, value, &own, &floor);
}

/* Returns NULL also for the empty value that a RESET leaves of a custom setting. */
static const char *value_in(const struct params *p, enum settings_name name)
{
    const char *value = params_get(p, settings_full_name(name));
    return value && *value ? value : NULL;
}

static const char *startup_value(const struct client *c, enum settings_name name)
{
    return value_in(&c->session.base->p, name);
}

static const char *default_value(const struct client *c, enum settings_name name)
{
    return value_in(params_said(c->session.reported), name);
}

/* Makes routing use the value; with NULL, the role's default or else the configuration. A minimum LSN is
 * only ever raised: a session cannot forget what it has seen. */
static void apply(struct client *c, enum settings_name name, const char *value)
{
    if (name == SETTINGS_CONSISTENCY)
        c->own.level = (enum consistency)0;
    else if (name == SETTINGS_ROUTE)
        c->own.route = 0;
    else if (name == SETTINGS_MAX_LAG)
        c->own.has_max_lag = false;
    if (!value)
        value = default_value(c, name);
    if (value)
        (void)parse(name, value, &c->own, &c->session.floor);
}

/* With value NULL, removes the setting. Returns false if there is no room. */
static bool put(struct params *p, enum settings_name name, const char *value)
{
    struct err e;
    if (value)
        return params_set(p, settings_full_name(name), value, &e) == 0;
    params_remove(p, settings_full_name(name));
    return true;
}

static bool put_in_session(struct client *c, enum settings_name name, const char *value)
{
    struct params p;
    params_copy(&p, &c->session.params->p);
    return put(&p, name, value) && session_set_params(&c->session, &p);
}

bool setting_values_set(struct client *c, enum settings_name name, const char *value)
{
    const char *next = value ? value : startup_value(c, name);
    /* A minimum LSN differs from request to request, and no server needs it. */
    if (name != SETTINGS_FLOOR && !put_in_session(c, name, next))
        return false;
    apply(c, name, next);
    return true;
}

void setting_values_force(struct client *c, enum settings_name name, const char *value)
{
    if (!setting_values_set(c, name, value))
        apply(c, name, value ? value : startup_value(c, name));
}

void setting_values_discard(struct client *c)
{
    for (int i = FIRST; i <= LAST; i++)
        setting_values_force(c, (enum settings_name)i, NULL);
}

void setting_values_arrive(struct client *c, const struct carried *k)
{
    c->own = (struct own_settings){.level = (enum consistency)k->level,
                                   .route = k->route,
                                   .has_max_lag = k->has_max_lag,
                                   .max_lag = k->max_lag};
}

/* -- warnings ------------------------------------------------------------------------------------- */

static struct errresp warning(enum errresp_code code, const char *message, const char *hint)
{
    return (struct errresp){
        .code = code, .severity = ERRRESP_SEV_WARNING, .message = message, .hint = hint};
}

/* Returns true, with a message, if `now` has a new value for a name under tanist.* that cannot be set. */
static bool find_unknown(const struct params *now, const struct params *before,
                         char message[MESSAGE_MAX])
{
    uint32_t at = 0;
    const char *name, *value;
    while (params_next(now, &at, &name, &value)) {
        if (!*value || !settings_has_prefix(slice_of(name)))
            continue;
        const int known = (int)settings_find(name);
        const char *old = params_get(before, name);
        if ((known >= FIRST && known <= LAST) || (old && strcmp(old, value) == 0))
            continue;
        /* Cutting a name beyond ASCII could split a character. */
        const bool printable = look_name_is_custom(slice_of(name));
        snprintf(message, MESSAGE_MAX, "%.80s has no effect: tanist has no such setting to change",
                 printable ? name : "a setting tanist.*");
        return true;
    }
    return false;
}

bool setting_values_login(struct client *c, struct writer *w)
{
    char message[MESSAGE_MAX];
    for (int i = FIRST; i <= LAST; i++) {
        const enum settings_name name = (enum settings_name)i;
        const char *startup = startup_value(c, name);
        const char *value = startup ? startup : default_value(c, name);
        const char *wrong = value ? setting_values_check(name, value) : NULL;
        if (wrong && startup) {
            client_fatal(c, ERRRESP_INVALID_PARAMETER_VALUE, wrong,
                         "Correct the options of the connection.");
            return false;
        }
        if (wrong) {
            const struct errresp e =
                warning(ERRRESP_INVALID_PARAMETER_VALUE, wrong,
                        "Correct the default with ALTER ROLE or ALTER DATABASE. It is ignored.");
            errresp_write(w, &e);
        }
        apply(c, name, startup);
    }
    if (find_unknown(&c->session.base->p, params_said(NULL), message) ||
        find_unknown(params_said(c->session.reported), params_said(NULL), message)) {
        const struct errresp e = warning(ERRRESP_UNDEFINED_OBJECT, message, setting_values_hint);
        errresp_write(w, &e);
    }
    return true;
}

/* -- after a transaction -------------------------------------------------------------------------- */

static void warn(struct client *c, enum errresp_code code, const char *message, const char *hint)
{
    const struct errresp e = warning(code, message, hint);
    client_say(c, &e);
}

/* Returns true if the transaction changed the setting. */
static bool review_one(struct client *c, enum settings_name name, struct params *seen,
                       bool was_reset)
{
    const struct session *ss = &c->session;
    const char *after = value_in(seen, name), *startup = startup_value(c, name);
    /* A reset leads to the server's default, or to the start-up parameter if that was set again. */
    const char *after_reset = after && startup && strcmp(after, startup) == 0 ? startup : NULL;
    const struct settings_change change = {
        .before = was_reset ? after_reset : value_in(params_said(ss->server->params), name),
        .after = after,
        .initial = value_in(params_said(ss->server->reports), name),
        .resets = (ss->facts & FACT_RESETS) != 0,
        .named = !was_reset && look_names_have(ss->names, settings_full_name(name))};
    const enum settings_outcome outcome = settings_outcome(&change);
    const char *wanted = value_in(&ss->params->p, name);
    if (outcome == SETTINGS_WAS_RESET) {
        wanted = startup;
        apply(c, name, wanted);
    } else if (outcome == SETTINGS_WAS_SET) {
        const char *value = change.after ? change.after : change.initial;
        const char *wrong = setting_values_check(name, value);
        if (!wrong) {
            apply(c, name, value);
            return true;
        }
        warn(c, ERRRESP_INVALID_PARAMETER_VALUE, wrong,
             "Set a valid value. The previous one stays in force.");
    }
    /* Each difference costs a query that corrects the server. Its own default needs none. */
    const bool is_default =
        !change.after || (change.initial && strcmp(change.after, change.initial) == 0);
    if ((wanted || !is_default) && !put(seen, name, wanted))
        (void)put(seen, name, NULL);
    return outcome != SETTINGS_UNCHANGED;
}

void setting_values_review(struct client *c, struct params *seen, bool was_reset)
{
    const struct session *ss = &c->session;
    char message[MESSAGE_MAX];
    bool changed = false;
    BUG_ON(!ss->server);
    for (int i = FIRST; i <= LAST; i++)
        changed |= review_one(c, (enum settings_name)i, seen, was_reset);
    if (find_unknown(seen, &ss->params->p, message))
        warn(c, ERRRESP_UNDEFINED_OBJECT, message, setting_values_hint);
    else if (ss->local_tanist_setting && !changed)
        warn(c, ERRRESP_FEATURE_NOT_SUPPORTED,
             "a value of tanist.* for one transaction has no effect",
             "Use SET, or a comment hint in the statement.");
}
