/* `tanist import`: writes what proxy/import/ makes of another program's file, and says at once whether it is good. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "replication/base/err.h"
#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/import/import.h"
#include "proxy/net/tls.h"
#include "cli.h"

/* A new file that only its owner can read, as there may be passwords in it. */
static int create(const char *path, const char *text)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        fprintf(stderr, "tanist: cannot create %s: %s\n", path, strerror(errno));
        if (errno == EEXIST)
            fputs("Choose another name, or remove the file first.\n", stderr);
        return CLI_USAGE;
    }
    const bool written = dprintf(fd, "%s", text) >= 0;
    if (close(fd) == 0 && written)
        return CLI_OK;
    fprintf(stderr, "tanist: cannot write %s: %s\n", path, strerror(errno));
    return CLI_USAGE;
}

/* Can the certificates and keys be used? */
static bool loads_tls(const struct config *c)
{
    struct tls_ctx *ctx = NULL;
    struct err e = {0};
    int rc = tls_ctx_server(&c->server_tls, &ctx, &e);
    tls_ctx_unref(ctx);
    for (int i = 0; rc == 0 && i < c->n_listens; i++) {
        ctx = NULL;
        rc = tls_ctx_listen(&c->listens[i], &ctx, &e);
        tls_ctx_unref(ctx);
    }
    if (rc != 0)
        fprintf(stderr, "error: %s\n", e.text);
    return rc == 0;
}

/* Prints what `tanist check` will say about the text, under the name that the reader knows. */
static bool passes_check(const char *text, const char *name)
{
    static struct conf_diags diags;
    char path[32];
    struct config *c = NULL;
    const int fd = memfd_create("import", MFD_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%s", text) < 0) {
        fprintf(stderr, "tanist: cannot check the result: %s\n", strerror(errno));
        return false;
    }
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const struct conf_source src = {.file = path};
    const int rc = config_load_check(&src, &c, &diags);
    for (int i = 0; i < diags.n; i++)
        if (strcmp(diags.d[i].where.file, path) == 0)
            (void)str_copy(diags.d[i].where.file, sizeof(diags.d[i].where.file), name);
    conf_diags_print(&diags, stderr);
    const bool passes = rc == 0 && loads_tls(c);
    config_unref(c);
    (void)close(fd);
    return passes;
}

int cli_import(const struct cli *cli)
{
    struct err e = {0};
    struct import_result r;
    if (import_file(cli->args[0], cli->args[1], &r, &e) != 0) {
        fprintf(stderr, "tanist: %s\n", e.text);
        return CLI_USAGE;
    }
    int rc = CLI_OK;
    if (cli->output)
        rc = create(cli->output, r.text);
    else
        fputs(r.text, stdout);
    (void)fflush(stdout);
    if (rc == CLI_OK && *r.notes)
        fprintf(stderr,
                "Not taken over, or not certain (the comments at the top say the same):\n%s\n",
                r.notes);
    if (rc == CLI_OK && !passes_check(r.text, cli->output ? cli->output : "tanist.conf")) {
        fputs("tanist: the result is written, but tanist will not start with it. Correct the "
              "errors above, then run `tanist check`.\n",
              stderr);
        rc = CLI_USAGE;
    }
    free(r.text);
    free(r.notes);
    return rc;
}
