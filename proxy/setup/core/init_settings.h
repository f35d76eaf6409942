/* The settings of PostgreSQL that `tanist init` changes. Pure. */
#ifndef TANIST_CORE_INIT_SETTINGS_H
#define TANIST_CORE_INIT_SETTINGS_H

#include "init_facts.h"

enum { INIT_SETTINGS_MAX = 8 };

struct init_settings {
    int n;
    struct init_setting {
        const char *name, *purpose;
        char value[16];
    } all[INIT_SETTINGS_MAX];
    /* The cluster needs a value that takes effect only at a restart. */
    bool restart;
};

/* Returns what the host's server lacks. An empty host lacks nothing, because its copy brings the
 * primary's settings. Neither does a server that has another manager. */
struct init_settings init_settings_missing(const struct init_facts *f, const struct init_host *h);

/* Returns true if listen_addresses of the host's server covers that numeric address. */
bool init_settings_listens_at(const struct init_host *h, const char *address);

/* Returns true if the host's server takes no connection from another machine. */
bool init_settings_is_local(const struct init_host *h);

/* Returns true if a new tanist.conf listens only on the loopback: the primary does, and the operator has
 * asked neither for clients of a network nor for members. */
bool init_settings_keeps_loopback(const struct init_facts *f);

/* Returns true if the operator asks for one of those, and tanist.conf listens only on the loopback. */
bool init_settings_opens_listener(const struct init_facts *f);

#endif
