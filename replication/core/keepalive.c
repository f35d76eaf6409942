#include "keepalive.h"

#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/quantity.h"

static const struct {
    const char *name;
    /* The unit of a bare number; 0: the setting is not a time. */
    usec_t unit;
} settings[KEEPALIVE_NR] = {
    [KEEPALIVE_IDLE] = {"tcp_keepalives_idle", USEC_PER_SEC},
    [KEEPALIVE_INTERVAL] = {"tcp_keepalives_interval", USEC_PER_SEC},
    [KEEPALIVE_COUNT] = {"tcp_keepalives_count", 0},
    [KEEPALIVE_USER_TIMEOUT] = {"tcp_user_timeout", USEC_PER_MS},
    [KEEPALIVE_CHECK] = {"client_connection_check_interval", USEC_PER_MS},
};

const char *keepalive_name(enum keepalive_setting setting)
{
    BUG_ON((unsigned)setting >= KEEPALIVE_NR);
    return settings[setting].name;
}

void keepalive_give(struct keepalive *k, enum keepalive_setting setting, int32_t value)
{
    BUG_ON((unsigned)setting >= KEEPALIVE_NR || value < 0);
    k->given |= 1U << setting;
    k->values[setting] = value;
}

static void take_value(struct keepalive *k, enum keepalive_setting setting, struct slice value)
{
    const int32_t number = quantity_server_setting(value, settings[setting].unit);
    if (number >= 0)
        keepalive_give(k, setting, number);
}

/* PostgreSQL accepts each prefix of true and yes. */
static bool is_on(struct slice value)
{
    return slice_ieq(value, "on") || (value.n > 0 && strchr("tTyY1", value.p[0]));
}

void keepalive_take(struct keepalive *k, struct slice name, struct slice value)
{
    if (slice_ieq(name, "log_lock_waits"))
        k->lock_log = is_on(value) ? LOCK_LOG_ON : LOCK_LOG_OFF;
    for (enum keepalive_setting i = 0; i < KEEPALIVE_NR; i++)
        if (slice_ieq(name, settings[i].name))
            take_value(k, i, value);
}

struct keepalive keepalive_parse(const char *text)
{
    struct keepalive k = {0};
    while (text && *text) {
        const size_t n = strcspn(text, ","), name = strcspn(text, "=,");
        if (name < n)
            keepalive_take(&k, (struct slice){text, name},
                           (struct slice){text + name + 1, n - name - 1});
        text += n + (text[n] == ',');
    }
    return k;
}

void keepalive_forget(struct keepalive *k, struct slice name)
{
    for (int i = 0; i < KEEPALIVE_NR; i++) {
        if (name.n == 0 || slice_ieq(name, settings[i].name)) {
            k->given &= ~(1U << i);
            k->values[i] = 0;
        }
    }
}

void keepalive_override(struct keepalive *k, const struct keepalive *over)
{
    for (enum keepalive_setting i = 0; over->given >> i; i++)
        if (keepalive_gives(over, i))
            keepalive_give(k, i, over->values[i]);
    if (over->lock_log)
        k->lock_log = over->lock_log;
}

/* Returns the shorter value. 0, the operating system's default, counts as longer than any other. */
static int32_t shorter(int32_t a, int32_t b)
{
    return a == 0 || (b > 0 && b < a) ? b : a;
}

void keepalive_shorten(struct keepalive *k, const struct keepalive *other)
{
    for (enum keepalive_setting i = 0; other->given >> i; i++)
        if (keepalive_gives(other, i))
            keepalive_give(k, i, shorter(k->values[i], other->values[i]));
}

bool keepalive_equal(const struct keepalive *a, const struct keepalive *b)
{
    return a->given == b->given && a->lock_log == b->lock_log &&
           memcmp(a->values, b->values, sizeof(a->values)) == 0;
}

int32_t keepalive_interval(usec_t pause)
{
    /* The first probe may be lost at the very beginning of the silence, and the last must arrive. */
    const usec_t step = (KEEPALIVE_PROBES - 1) * USEC_PER_SEC;
    BUG_ON(pause <= 0);
    return (int32_t)((pause + step - 1) / step);
}

/* If the node allows only few probes, they are spread over the whole time, so that a short network
 * outage does not lose them all. */
struct keepalive keepalive_for_backend(const struct keepalive *own, usec_t pause)
{
    const int32_t interval = keepalive_interval(pause), probing = interval * KEEPALIVE_PROBES;
    const int32_t check =
        own->lock_log == LOCK_LOG_ON ? KEEPALIVE_CHECK_LOGGED_MS : KEEPALIVE_CHECK_MS;
    const int32_t *v = own->values;
    const int32_t count =
        shorter(v[KEEPALIVE_COUNT], probing / shorter(v[KEEPALIVE_INTERVAL], interval));
    struct keepalive k = {0};
    keepalive_give(&k, KEEPALIVE_IDLE, shorter(v[KEEPALIVE_IDLE], KEEPALIVE_IDLE_S));
    keepalive_give(&k, KEEPALIVE_INTERVAL, shorter(v[KEEPALIVE_INTERVAL], probing / count));
    /* If the node uses the system's default count, the count given here must not exceed that
     * default. */
    keepalive_give(&k, KEEPALIVE_COUNT, v[KEEPALIVE_COUNT] ? count : KEEPALIVE_PROBES);
    if (keepalive_gives(own, KEEPALIVE_CHECK))
        keepalive_give(&k, KEEPALIVE_CHECK, shorter(v[KEEPALIVE_CHECK], check));
    return k;
}
