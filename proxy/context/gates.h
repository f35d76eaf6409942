/* The databases that the console has paused or disabled. admin/control.h changes them. */
#ifndef TANIST_PROXY_CONTEXT_GATES_H
#define TANIST_PROXY_CONTEXT_GATES_H

#include "replication/base/clock.h"
#include "proxy/conf/proxy_conf.h"

enum { CONTROL_NAMES_MAX = 256 };

struct control_gate {
    char database[CONF_NAME_MAX];
    bool paused, disabled;
    usec_t paused_at, disabled_at;
};

/* What is in force. The manager has one, and each worker. */
struct control_gates {
    bool all_paused;
    usec_t all_paused_at;
    int n;
    struct control_gate gates[CONTROL_NAMES_MAX];
};

#endif
