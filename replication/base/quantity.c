#include "quantity.h"

#include <stdlib.h>

/* Half of the range is left, so that a duration can be added to a time. */
static constexpr usec_t DURATION_MAX = INT64_MAX / 2;

const struct quantity_unit quantity_times[] = {
    {"d", 24 * 3600 * USEC_PER_SEC},
    {"h", 3600 * USEC_PER_SEC},
    {"min", 60 * USEC_PER_SEC},
    {"s", USEC_PER_SEC},
    {"ms", USEC_PER_MS},
    {"us", 1},
    {},
};

const struct quantity_unit quantity_sizes[] = {
    {"TB", INT64_C(1) << 40},
    {"GB", INT64_C(1) << 30},
    {"MB", INT64_C(1) << 20},
    {"kB", 1024},
    {"B", 1},
    {},
};

bool quantity_read(struct slice text, struct quantity *out)
{
    const struct slice t = slice_trim(text);
    size_t i = 0;
    *out = (struct quantity){};
    if (i < t.n && (t.p[i] == '-' || t.p[i] == '+'))
        out->negative = t.p[i++] == '-';
    const size_t start = i;
    for (; i < t.n && str_is_digit(t.p[i]); i++) {
        const uint64_t digit = (uint64_t)(t.p[i] - '0');
        if (out->whole > ((uint64_t)INT64_MAX - digit) / 10)
            return false;
        out->whole = out->whole * 10 + digit;
    }
    bool any = i > start;
    if (i < t.n && t.p[i] == '.') {
        i++;
        for (uint64_t weight = 100000; i < t.n && str_is_digit(t.p[i]); i++, weight /= 10) {
            out->millionths += (uint64_t)(t.p[i] - '0') * weight;
            any = true;
        }
    }
    out->unit = slice_trim((struct slice){t.p + i, t.n - i});
    return any;
}

bool quantity_scale(const struct quantity *q, int64_t factor, int64_t *out)
{
    const uint64_t f = (uint64_t)factor;
    if (q->whole > (uint64_t)INT64_MAX / f)
        return false;
    const uint64_t whole = q->whole * f;
    /* millionths < 10^6 and f < 2^41, so the product fits 61 bits. */
    const uint64_t part = q->millionths * f / 1000000;
    if (part > (uint64_t)INT64_MAX - whole)
        return false;
    *out = q->negative ? -(int64_t)(whole + part) : (int64_t)(whole + part);
    return true;
}

int64_t quantity_factor(const struct quantity_unit *units, struct slice name)
{
    while (units->name && !slice_eq(name, units->name))
        units++;
    return units->factor;
}

bool quantity_duration(struct slice text, usec_t bare, usec_t *out)
{
    struct quantity q;
    usec_t duration;
    if (!quantity_read(text, &q) || q.negative)
        return false;
    const usec_t factor = q.unit.n ? quantity_factor(quantity_times, q.unit) : bare;
    if (!factor || !quantity_scale(&q, factor, &duration) || duration > DURATION_MAX)
        return false;
    *out = duration;
    return true;
}

int32_t quantity_server_setting(struct slice value, usec_t unit)
{
    char text[48], *end;
    if (value.n == 0 || !slice_copy(text, sizeof(text), value))
        return -1;
    double number = (double)strtoll(text, &end, 0);
    if (*end == '.' || *end == 'e' || *end == 'E')
        number = strtod(text, &end);
    const struct slice name = slice_trim(slice_of(end));
    const usec_t factor = quantity_factor(quantity_times, name);
    if (end == text || (name.n && !(unit && factor)))
        return -1;
    const double rounded = (name.n ? number * (double)factor / (double)unit : number) + 0.5;
    return rounded >= 0 && rounded <= INT32_MAX ? (int32_t)rounded : -1;
}
