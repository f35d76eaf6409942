#include "https_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/file_stamps.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/crypto.h"

enum { PEM_MAX = 128 * 1024 };

static bool is_on(const struct config *c)
{
    return c->http.port && c->http.tls;
}

uint64_t https_files_stamp(const struct config *c)
{
    if (!is_on(c))
        return 0;
    return (file_stamp(c->http.tls_cert_file) * 31 + file_stamp(c->http.tls_key_file)) << 1 | 1;
}

/* *out is owned, also after an error. */
static int read_pem(const char *path, char **out, struct err *e)
{
    *out = calloc(1, PEM_MAX + 1);
    const int fd = *out ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
    const ssize_t n = fd < 0 ? -1 : read(fd, *out, PEM_MAX);
    const int saved = errno;
    if (fd >= 0)
        close(fd);
    if (n < 0)
        return err_errno(e, saved, "cannot read \"%.150s\"", path);
    if (n == PEM_MAX)
        return err_set(e, ERR_LIMIT, "\"%.150s\" is longer than %d bytes", path, PEM_MAX - 1);
    return 0;
}

int https_files_read(const struct config *c, struct https_files *out, struct err *e)
{
    *out = (struct https_files){.stamp = https_files_stamp(c)};
    if (!is_on(c))
        return 0;
    int rc = read_pem(c->http.tls_cert_file, &out->pem.certificate, e);
    if (rc == 0)
        rc = read_pem(c->http.tls_key_file, &out->pem.key, e);
    if (rc == 0 && !httpd_can_use(&out->pem))
        rc = err_set(e, ERR_INVALID,
                     "libmicrohttpd refuses \"%.60s\" with \"%.60s\": they must be a certificate "
                     "and its key, in PEM and without a passphrase",
                     c->http.tls_cert_file, c->http.tls_key_file);
    if (rc == 0)
        return 0;
    https_files_clear(out);
    return err_wrap(e, "[http]");
}

void https_files_clear(struct https_files *f)
{
    if (f->pem.key)
        crypto_wipe(f->pem.key, PEM_MAX);
    free(f->pem.key);
    free(f->pem.certificate);
    *f = (struct https_files){};
}
