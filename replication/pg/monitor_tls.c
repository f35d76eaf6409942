#include "monitor_tls.h"

#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "replication/base/str.h"

/* Only a connection applies service files, so one is begun that fails before it has a socket.
 * Returns owned, or NULL without memory. */
static PQconninfoOption *resolved_options(const char *conninfo)
{
    const char *const keys[] = {"dbname", "host", "port", "password", NULL};
    const char *const values[] = {conninfo, "/", "0", "unused", NULL};
    PGconn *pq = PQconnectStartParams(keys, values, 1);
    PQconninfoOption *options = pq ? PQconninfo(pq) : NULL;
    PQfinish(pq);
    return options;
}

static const char *value_of(const PQconninfoOption *options, const char *keyword)
{
    for (const PQconninfoOption *o = options; o->keyword; o++)
        if (o->val && strcmp(o->keyword, keyword) == 0)
            return o->val;
    return "";
}

/* Writes the path that is given, or else libpq's default. Returns false if it does not fit. */
static bool file_or_default(const char *given, const char *name, char out[MONITOR_TLS_PATH_MAX])
{
    char home[MONITOR_TLS_PATH_MAX] = "";
    size_t size = sizeof(home);
    if (*given)
        return str_copy(out, MONITOR_TLS_PATH_MAX, given);
    return uv_os_homedir(home, &size) != UV_ENOBUFS &&
           snprintf(out, MONITOR_TLS_PATH_MAX, "%s/.postgresql/%s", home, name) <
               MONITOR_TLS_PATH_MAX;
}

/* Source: initialize_SSL in fe-secure-openssl.c. */
static bool take_options(const PQconninfoOption *options, struct monitor_tls *out)
{
    const char *root = value_of(options, "sslrootcert"), *list = value_of(options, "sslcrl");
    const bool of_system = strcmp(root, "system") == 0;
    struct monitor_tls t = {
        .needs_tls13 =
            slice_ieq(slice_of(value_of(options, "ssl_min_protocol_version")), "TLSv1.3")};
    if (!of_system && !(file_or_default(root, "root.crt", t.ca_file) &&
                        file_or_default(list, "root.crl", t.crl_file) &&
                        str_copy(t.crl_dir, sizeof(t.crl_dir), value_of(options, "sslcrldir"))))
        return false;
    if (!*list && (*t.crl_dir || access(t.crl_file, F_OK) != 0))
        t.crl_file[0] = '\0';
    t.mode = sslmode_in_effect(value_of(options, "sslmode"), access(t.ca_file, F_OK) == 0);
    *out = t.mode >= SSLMODE_VERIFY_CA
               ? t
               : (struct monitor_tls){.mode = t.mode, .needs_tls13 = t.needs_tls13};
    return true;
}

int monitor_tls_read(const char *conninfo, struct monitor_tls *out, struct err *e)
{
    PQconninfoOption *options = resolved_options(conninfo);
    if (!options)
        return err_set(e, ERR_NOMEM, "no memory to read a connection string");
    const bool fits = take_options(options, out);
    PQconninfoFree(options);
    return fits ? 0
                : err_set(e, ERR_LIMIT, "the path of a TLS file is longer than %d bytes",
                          MONITOR_TLS_PATH_MAX - 1);
}
