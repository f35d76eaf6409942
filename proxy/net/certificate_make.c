#include "certificate_make.h"

#include "tls_context.h"

/* RFC 5280 allows a positive serial number of 20 bytes. */
enum { SERIAL_BITS = 159, NAME_MAX_BYTES = 256 };

/* Returns an owned key, or NULL. */
static EVP_PKEY *read_key(const char *text)
{
    char no_passphrase[] = "";
    BIO *in = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = in ? PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase) : NULL;
    BIO_free(in);
    return key;
}

/* Returns the owned certificate of `key` among those of the text, or NULL. */
static X509 *find_certificate(const char *text, const EVP_PKEY *key)
{
    BIO *in = BIO_new_mem_buf(text, -1);
    X509 *x = NULL;
    while (in && (x = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL &&
           X509_check_private_key(x, key) != 1)
        X509_free(x);
    BIO_free(in);
    ERR_clear_error();
    return x;
}

static int take_text(BIO *from, struct strbuf *out, struct err *e)
{
    char *text = NULL;
    const long n = BIO_get_mem_data(from, &text);
    strbuf_add(out, text, (size_t)n);
    return out->truncated ? err_set(e, ERR_INVALID, "the certificate has too many names") : 0;
}

int certificate_make_key(struct strbuf *out, struct err *e)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BIO *text = BIO_new(BIO_s_secmem());
    const int rc = key && text && PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL)
                       ? take_text(text, out, e)
                       : tls_error(e, ERR_TLS, "cannot make a private key");
    BIO_free(text);
    EVP_PKEY_free(key);
    return rc;
}

static bool add_subject(X509 *x, int field, const char *value)
{
    return !value || X509_NAME_add_entry_by_NID(X509_get_subject_name(x), field, MBSTRING_UTF8,
                                                (const unsigned char *)value, -1, -1, 0);
}

static bool add_name(GENERAL_NAMES *all, struct slice text)
{
    char name[NAME_MAX_BYTES];
    if (!slice_copy(name, sizeof(name), text))
        return false;
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(name);
    GENERAL_NAME *one = a2i_GENERAL_NAME(NULL, NULL, NULL, address ? GEN_IPADD : GEN_DNS, name, 0);
    ASN1_OCTET_STRING_free(address);
    if (one && sk_GENERAL_NAME_push(all, one) > 0)
        return true;
    GENERAL_NAME_free(one);
    return false;
}

static bool add_names(X509 *x, const char *list)
{
    GENERAL_NAMES *all = GENERAL_NAMES_new();
    bool ok = all != NULL;
    for (const char *rest = list; ok && rest && *rest;) {
        const struct slice name = str_list_next(&rest);
        ok = name.n == 0 || add_name(all, name);
    }
    ok = ok && (sk_GENERAL_NAME_num(all) == 0 ||
                X509_add1_ext_i2d(x, NID_subject_alt_name, all, 0, X509V3_ADD_DEFAULT) == 1);
    GENERAL_NAMES_free(all);
    return ok;
}

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, x, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    const bool ok = extension && X509_add_ext(x, extension, -1);
    X509_EXTENSION_free(extension);
    return ok;
}

static bool add_uses(X509 *x, X509 *issuer, unsigned uses)
{
    if (uses & CERTIFICATE_AUTHORITY)
        return add_extension(x, issuer, NID_basic_constraints, "critical,CA:TRUE") &&
               add_extension(x, issuer, NID_key_usage, "critical,keyCertSign");
    return add_extension(x, issuer, NID_ext_key_usage,
                         !(uses & CERTIFICATE_CLIENT)   ? "serverAuth"
                         : !(uses & CERTIFICATE_SERVER) ? "clientAuth"
                                                        : "serverAuth,clientAuth");
}

static bool set_serial(X509 *x)
{
    BIGNUM *number = BN_new();
    const bool ok = number && BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(x));
    BN_free(number);
    return ok;
}

/* `issuer` is `x` itself for a self-signed certificate. */
static bool fill(X509 *x, X509 *issuer, EVP_PKEY *key, const struct certificate_request *r)
{
    return X509_set_version(x, X509_VERSION_3) && set_serial(x) && X509_set_pubkey(x, key) &&
           X509_time_adj_ex(X509_getm_notBefore(x), -1, 0, NULL) &&
           X509_time_adj_ex(X509_getm_notAfter(x), r->days, 0, NULL) &&
           add_subject(x, NID_organizationName, r->organization) &&
           add_subject(x, NID_commonName, r->common_name) &&
           X509_set_issuer_name(x, X509_get_subject_name(issuer)) && add_names(x, r->names) &&
           add_uses(x, issuer, r->uses) &&
           add_extension(x, issuer, NID_subject_key_identifier, "hash") &&
           (issuer == x || add_extension(x, issuer, NID_authority_key_identifier, "keyid,issuer"));
}

static int sign(const struct certificate_request *r, EVP_PKEY *key, EVP_PKEY *signer_key,
                struct strbuf *out, struct err *e)
{
    X509 *signer = r->signer_key ? find_certificate(r->signer_certificates, signer_key) : NULL;
    if (r->signer_key && !signer)
        return err_set(e, ERR_NOTFOUND, "no certificate of the authority belongs to its key");
    X509 *x = X509_new();
    BIO *text = BIO_new(BIO_s_mem());
    const int rc = x && text && fill(x, signer ? signer : x, key, r) &&
                           X509_sign(x, signer_key, EVP_sha256()) && PEM_write_bio_X509(text, x)
                       ? take_text(text, out, e)
                       : tls_error(e, ERR_TLS, "cannot make a certificate");
    BIO_free(text);
    X509_free(x);
    X509_free(signer);
    return rc;
}

int certificate_make(const struct certificate_request *r, struct strbuf *out, struct err *e)
{
    EVP_PKEY *key = read_key(r->key),
             *signer_key = read_key(r->signer_key ? r->signer_key : r->key);
    const int rc = key && signer_key ? sign(r, key, signer_key, out, e)
                                     : tls_error(e, ERR_INVALID, "cannot read a private key");
    EVP_PKEY_free(signer_key);
    EVP_PKEY_free(key);
    return rc;
}
