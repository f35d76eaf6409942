/* What `monitor` demands of a node's TLS, as libpq sees it: with a service file, the environment
 * and the files in ~/.postgresql. That is the floor of every other link to the node. */
#ifndef TANIST_PG_MONITOR_TLS_H
#define TANIST_PG_MONITOR_TLS_H

#include "replication/base/err.h"
#include "replication/core/sslmode.h"

enum { MONITOR_TLS_PATH_MAX = 512 };

struct monitor_tls {
    enum sslmode mode;
    bool needs_tls13;
    /* Only from verify-ca on. Without ca_file, the system's authorities count. */
    char ca_file[MONITOR_TLS_PATH_MAX];
    char crl_file[MONITOR_TLS_PATH_MAX], crl_dir[MONITOR_TLS_PATH_MAX];
};

/* Reads local files, and connects to no node. Returns 0, ERR_NOMEM, or ERR_LIMIT for a long path. */
int monitor_tls_read(const char *conninfo, struct monitor_tls *out, struct err *e) MUST_CHECK;

#endif
