#include "token.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/log.h"
#include "replication/base/secret_file.h"
#include "replication/base/statefile.h"
#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/crypto.h"

static void write_hex(char out[TOKEN_MAX + 1], const uint8_t bytes[CRYPTO_KEY])
{
    struct strbuf b;
    strbuf_init(&b, out, TOKEN_MAX + 1);
    for (int i = 0; i < CRYPTO_KEY; i++)
        strbuf_addf(&b, "%02x", bytes[i]);
}

static int derive_reading(struct tokens *t, struct err *e)
{
    static const char purpose[] = "tanist: reading by HTTP";
    struct crypto_key key, mac;
    int rc = crypto_sha256(t->full, strlen(t->full), key.b);
    if (rc == 0)
        rc = crypto_hmac(&key, purpose, strlen(purpose), mac.b);
    if (rc == 0)
        write_hex(t->reading, mac.b);
    crypto_wipe(&key, sizeof key);
    crypto_wipe(&mac, sizeof mac);
    return rc == 0 ? 0 : err_set(e, rc, "OpenSSL refuses HMAC with SHA-256");
}

static int read_descriptor(int fd, bool group_readable, struct tokens *out, struct err *e)
{
    struct stat st;
    char line[TOKEN_MAX + 3] = "";
    if (fd < 0 || fstat(fd, &st) != 0)
        return err_errno(e, errno, "cannot read it");
    const char *advice = secret_file_mode_advice(st.st_mode, group_readable);
    if (advice)
        return err_set(e, ERR_INVALID, "others than its owner have access: %s", advice);
    if (read(fd, line, sizeof line - 1) < 0)
        return err_errno(e, errno, "cannot read it");
    const struct slice text = slice_trim((struct slice){line, strcspn(line, "\n")});
    const bool fits = text.n >= TOKEN_MIN && text.n <= TOKEN_MAX;
    memcpy(out->full, text.p, fits ? text.n : 0);
    crypto_wipe(line, sizeof line);
    if (!fits)
        return err_set(e, ERR_INVALID, "the first line must have %d to %d characters", TOKEN_MIN,
                       TOKEN_MAX);
    return derive_reading(out, e);
}

static int read_file(const struct config *c, const char *path, int flags, struct tokens *out,
                     struct err *e)
{
    *out = (struct tokens){};
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | flags);
    const int rc = read_descriptor(fd, c->tanist.group_readable_secrets, out, e);
    if (fd >= 0)
        close(fd);
    if (rc < 0)
        crypto_wipe(out, sizeof(*out));
    return rc;
}

static int make_file(const char *dir, const char *path, struct err *e)
{
    struct crypto_key random;
    char line[TOKEN_MAX + 1];
    if (crypto_random(&random, sizeof random) != 0)
        return err_set(e, ERR_STATE, "OpenSSL gives no random numbers");
    write_hex(line, random.b);
    line[2 * CRYPTO_KEY] = '\n';
    const int rc = statefile_replace(dir, path, (struct slice){line, 2 * CRYPTO_KEY + 1}, e);
    crypto_wipe(&random, sizeof random);
    crypto_wipe(line, sizeof line);
    return rc;
}

/* A token that others could read, or that a link leads to, is no secret of ours: it is replaced. */
static void load_own(const struct config *c, struct tokens *out)
{
    char path[CONF_PATH_MAX + sizeof("/http.token")];
    struct err old = {}, e = {};
    snprintf(path, sizeof path, "%s/http.token", c->tanist.state_dir);
    if (read_file(c, path, O_NOFOLLOW, out, &old) == 0)
        return;
    const bool existed = faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    if (make_file(c->tanist.state_dir, path, &e) < 0 || read_file(c, path, O_NOFOLLOW, out, &e) < 0)
        log_error("http.no_token", "cannot make a token for HTTP: %s; correct that and reload",
                  e.text);
    else if (existed)
        log_warning("http.token_replaced", "%s has a new token, because of the old file: %s", path,
                    old.text);
    else
        log_info("http.token_made", "%s has a new token for HTTP", path);
}

int tokens_load(const struct config *c, struct tokens *out, struct err *e)
{
    const char *named = c->http.token_file;
    *out = (struct tokens){};
    if (*named && read_file(c, named, 0, out, e) < 0)
        return err_wrap(e, "http.token_file %.120s", named);
    if (!*named && c->http.port)
        load_own(c, out);
    return 0;
}

enum token_verdict tokens_check(const struct tokens *t, const char *authorization)
{
    static const char scheme[] = "Bearer ";
    char given[TOKEN_MAX + 1] = "";
    if (!authorization)
        return TOKEN_ABSENT;
    if (strncasecmp(authorization, scheme, strlen(scheme)) != 0)
        return TOKEN_WRONG;
    const struct slice text = slice_trim(slice_of(authorization + strlen(scheme)));
    /* This also keeps an empty text from being equal to a missing token. */
    if (text.n < TOKEN_MIN || text.n > TOKEN_MAX)
        return TOKEN_WRONG;
    memcpy(given, text.p, text.n);
    const bool full = crypto_equal(given, t->full, sizeof given);
    const bool reading = crypto_equal(given, t->reading, sizeof given);
    crypto_wipe(given, sizeof given);
    return full ? TOKEN_FULL : reading ? TOKEN_READING : TOKEN_WRONG;
}
