/* How other programs call their settings, and what they are here: one table for each program, for the errors about such names in a
 * configuration file, for SHOW CONFIG, which has pgbouncer's for its tools, and for `tanist import`. Pure. */
#ifndef TANIST_PROXY_CONF_FOREIGN_H
#define TANIST_PROXY_CONF_FOREIGN_H

#include <stddef.h>

struct foreign_name {
    const char *name;
    const char *section, *setting; /* here; NULL: there is none */
    /* A value that is called otherwise here; NULL: none. */
    const char *theirs, *ours;
    const char *unit;   /* of a duration that is a bare number; NULL: seconds */
    const char *fixed;  /* without a setting: the value that describes what tanist does */
    const char *advice; /* without a setting: what to do instead, in sentences */
    bool harmless;      /* ... and nobody misses it */
};

/* In alphabetical order. */
extern const struct foreign_name foreign_bouncer[];
extern const int foreign_n_bouncer;
/* Without `fixed`. A name that ends with * speaks for all that begin so and are not listed. */
extern const struct foreign_name foreign_pgpool[];
extern const int foreign_n_pgpool;

/* In any letters; NULL: it is not there. */
const struct foreign_name *foreign_find(const struct foreign_name *names, int n, const char *name);

/* For conf_source.foreign: what to write instead of a section of pgbouncer (setting NULL) or a setting. */
bool foreign_explain(const char *section, const char *setting, char *out, size_t cap);

#endif
