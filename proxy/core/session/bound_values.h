/* The values of the parameters in a text of tanist's own statements. Pure.
 *
 * Each statement numbers its parameters from $1, and takes the next values in their order. A value
 * needs no quoting, and a server logs it only as log_parameter_max_length allows. */
#ifndef TANIST_CORE_SESSION_BOUND_VALUES_H
#define TANIST_CORE_SESSION_BOUND_VALUES_H

#include "params.h"

struct bound_values {
    unsigned n;
    /* The texts are borrowed. */
    const char *texts[PARAMS_MAX];
};

#endif
