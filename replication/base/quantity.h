/* Numbers with PostgreSQL's units of time and size, as settings, hints and commands write them. Pure. */
#ifndef TANIST_BASE_QUANTITY_H
#define TANIST_BASE_QUANTITY_H

#include "clock.h"
#include "str.h"

struct quantity_unit {
    const char *name;
    int64_t factor;
};

/* In microseconds and in bytes. Each goes from the largest unit down to 1, and ends with a NULL name. */
extern const struct quantity_unit quantity_times[], quantity_sizes[];

/* A decimal with an optional sign and fraction. */
struct quantity {
    bool negative;
    uint64_t whole;
    uint64_t millionths;
    /* What follows the number, trimmed; borrowed. */
    struct slice unit;
};

/* Returns false if the text begins with no number, or with one that overflows. */
bool quantity_read(struct slice text, struct quantity *out) MUST_CHECK;
/* Returns the factor of the unit with that name, or 0. */
int64_t quantity_factor(const struct quantity_unit *units, struct slice name);
/* Multiplies the number by a factor below 2^41, and rounds toward zero. Returns false on overflow. */
bool quantity_scale(const struct quantity *q, int64_t factor, int64_t *out) MUST_CHECK;

/* Reads a duration that is not negative, such as "1.5s". `bare` is the unit of a number without one. */
bool quantity_duration(struct slice text, usec_t bare, usec_t *out) MUST_CHECK;

/* Reads a value as the server reads that of an integer setting, so also in octal, in hexadecimal and
 * with an exponent. The result is in the setting's `unit`; a setting with the unit 0 takes none.
 * Returns -1 for a value that is invalid or negative. */
int32_t quantity_server_setting(struct slice value, usec_t unit);

#endif
