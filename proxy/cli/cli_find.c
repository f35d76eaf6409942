#include "cli_find.h"

#include <dirent.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_conn.h"
#include "proxy/conf/proxy_conf.h"

/* The port of a control socket's name; 0: it is something else. */
static int port_of(const char *name)
{
    static const char head[] = ".s.PGSQL.";
    int64_t port;
    if (strncmp(name, head, sizeof head - 1) != 0 || !str_to_i64(name + sizeof head - 1, &port))
        return 0;
    return port > 0 && port <= 65535 ? (int)port : 0;
}

/* One daemon at most has that name in this folder. Without a cluster in the file the nodes came with serve's command line. */
static bool serves(const struct config *c, struct cli_conn *conn, int timeout_s)
{
    struct table *clusters = NULL;
    struct err ignored = {0};
    bool ours = false;
    if (cli_conn_query(conn, "SHOW CLUSTERS", timeout_s, &clusters, &ignored) != 0)
        return false;
    for (int row = 0; !ours && row < table_n_rows(clusters); row++) {
        const char *name = table_get(clusters, row, 0);
        ours = c->repl.n_clusters ? repl_conf_cluster_index(&c->repl, name) >= 0
                                  : strcmp(name, "main") == 0;
    }
    table_free(clusters);
    return ours;
}

/* One of the other sockets in dir; *others gets the ports of daemons that are not ours. */
static struct cli_conn *search(const struct config *c, const char *dir, int timeout_s,
                               struct strbuf *others)
{
    struct cli_conn *found = NULL, *conn;
    DIR *d = opendir(dir);
    for (const struct dirent *f; d && !found && (f = readdir(d));) {
        struct err ignored = {0};
        const int port = port_of(f->d_name);
        if (!port || port == (int)c->listens[0].port ||
            cli_conn_open_console(dir, port, timeout_s, &conn, &ignored) != 0)
            continue;
        if (serves(c, conn, timeout_s)) {
            found = conn;
        } else {
            strbuf_addf(others, "%s%d", others->n ? ", " : "", port);
            cli_conn_close(conn);
        }
    }
    if (d)
        (void)closedir(d);
    return found;
}

int cli_find_daemon(const struct config *c, int timeout_s, struct cli_conn **out, struct err *e)
{
    char dir[CONF_PATH_MAX], ports[128] = "";
    struct strbuf others;
    strbuf_init(&others, ports, sizeof ports);
    config_control_dir(c, dir, sizeof dir);
    const int rc = cli_conn_open_console(dir, (int)c->listens[0].port, timeout_s, out, e);
    if (rc != ERR_NOTFOUND)
        return rc;
    *out = search(c, dir, timeout_s, &others);
    if (*out) {
        err_clear(e);
        return 0;
    }
    if (others.n)
        return err_set(e, ERR_NOTFOUND,
                       "no daemon in state_dir %.120s serves this cluster (port %s: another one)",
                       dir, ports);
    return err_set(e, ERR_NOTFOUND, "no daemon listens in state_dir %.120s", dir);
}
