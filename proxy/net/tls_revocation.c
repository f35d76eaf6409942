#include "tls_revocation.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>

/* Gives the next list of a directory, by the names that `openssl rehash` makes. d may be NULL. */
static bool next_list(DIR *d, const char *dir, char path[PATH_MAX])
{
    for (const struct dirent *entry; d && (entry = readdir(d)) != NULL;)
        if (fnmatch("????????.r[0-9]*", entry->d_name, 0) == 0)
            return snprintf(path, PATH_MAX, "%s/%s", dir, entry->d_name) < PATH_MAX;
    return false;
}

static int load_file(X509_STORE *store, const char *path, struct err *e)
{
    char text[ERR_TEXT_MAX];
    X509_LOOKUP *lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
    /* OpenSSL counts the lists before a damaged one, and leaves the error in its queue. */
    ERR_clear_error();
    if (lookup && X509_load_crl_file(lookup, path, X509_FILETYPE_PEM) > 0 && !ERR_peek_error())
        return 0;
    snprintf(text, sizeof(text), "cannot load revocation list \"%.150s\"", path);
    return tls_error(e, ERR_INVALID, text);
}

static int load_dir(X509_STORE *store, const char *dir, struct err *e)
{
    char path[PATH_MAX];
    DIR *d = opendir(dir);
    int rc = 0, n = 0;
    for (; rc == 0 && next_list(d, dir, path); n++)
        rc = load_file(store, path, e);
    if (d)
        closedir(d);
    if (n == 0)
        return err_set(e, ERR_INVALID,
                       "\"%.150s\" is no directory with revocation lists: run openssl rehash there",
                       dir);
    return rc;
}

static bool has_list(X509_STORE *store)
{
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++)
        if (X509_OBJECT_get_type(sk_X509_OBJECT_value(all, i)) == X509_LU_CRL)
            return true;
    return false;
}

int tls_revocation_load(SSL_CTX *s, struct tls_revocation from, struct err *e)
{
    X509_STORE *store = SSL_CTX_get_cert_store(s);
    if ((*from.file && load_file(store, from.file, e) != 0) ||
        (*from.dir && load_dir(store, from.dir, e) != 0))
        return e->code;
    if (has_list(store))
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return 0;
}

bool tls_revocation_is_checked(const SSL_CTX *s)
{
    return X509_VERIFY_PARAM_get_flags(X509_STORE_get0_param(SSL_CTX_get_cert_store(s))) &
           X509_V_FLAG_CRL_CHECK;
}

uint64_t tls_revocation_stamp(const char *dir, uint64_t (*stamp)(const char *path))
{
    char path[PATH_MAX];
    DIR *d = *dir ? opendir(dir) : NULL;
    uint64_t sum = 0;
    while (next_list(d, dir, path))
        sum += stamp(path);
    if (d)
        closedir(d);
    return sum;
}
