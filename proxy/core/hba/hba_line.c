#include "hba_line.h"

#include <strings.h>

#include "replication/base/bug.h"
#include "hba_set.h"

enum { RULE_TEXT_MAX = 512, VERSION_WITH_REGEX = 160000 };

static const struct {
    const char *name;
    uint32_t via;
} types[] = {
    {"local", HBA_VIA_UNIX},
    {"host", HBA_VIA_TCP},
    {"hostssl", HBA_VIA_TLS},
    {"hostnossl", HBA_VIA_PLAIN},
    /* No client of tanist has GSSAPI encryption. */
    {"hostgssenc", 0},
    {"hostnogssenc", HBA_VIA_TCP},
};

#define UNSUPPORTED_METHOD(name) \
    "method " name " is not supported; use scram-sha-256, cert or ldap for tanist's clients"

static const struct method {
    const char *name;
    enum hba_method method;
    const char *options; /* its own, each between spaces */
    const char *unsupported;
} methods[] = {
    {"reject", HBA_REJECT, "", NULL},
    {"trust", HBA_TRUST, "", NULL},
    {"scram-sha-256", HBA_SCRAM, "", NULL},
    {"md5", HBA_MD5, "", NULL},
    {"password", HBA_PASSWORD, "", NULL},
    {"cert", HBA_CERT, " map ", NULL},
    {"peer", HBA_PEER, " map ", NULL},
    {"ldap", HBA_SERVER,
     " ldapurl ldaptls ldapscheme ldapserver ldapport ldapbinddn ldapbindpasswd"
     " ldapsearchattribute ldapsearchfilter ldapbasedn ldapprefix ldapsuffix ",
     NULL},
    {"pam", HBA_SERVER, " pamservice pam_use_hostname ", NULL},
    {"radius", HBA_SERVER, " radiusservers radiussecrets radiusidentifiers radiusports ", NULL},
    {"bsd", HBA_SERVER, "", NULL},
    {"gss", HBA_OTHER, " map krb_realm include_realm ", UNSUPPORTED_METHOD("gss")},
    {"sspi", HBA_OTHER, " map krb_realm include_realm compat_realm upn_username ",
     UNSUPPORTED_METHOD("sspi")},
    {"ident", HBA_OTHER, " map ", UNSUPPORTED_METHOD("ident")},
    {"oauth", HBA_OTHER, " map issuer scope validator delegate_ident_mapping ",
     UNSUPPORTED_METHOD("oauth")},
};

/* Cloud providers add methods of their own to their servers. */
static const struct method unknown_method = {
    "unknown", HBA_OTHER, " map ",
    "the method is unknown to tanist; use scram-sha-256, cert or ldap for tanist's clients"};

enum column { COLUMN_DATABASE, COLUMN_USER, COLUMN_SYSTEM_USER, COLUMN_MAPPED_USER };

/* One line on its way into the set. */
struct reading {
    struct hba *h;
    struct hba_line *l;
    struct err *e;
    int next; /* index of the first word that is not read */
    const char *type;
    const char *unsupported;
    struct strbuf text;
    struct hba_entry entry;
};

static void free_word(struct hba_word *w)
{
    if (w->text)
        explicit_bzero(w->text, strlen(w->text));
    free(w->text);
}

int hba_line_push(struct hba_line *l, struct hba_word word, struct err *e)
{
    if (l->n == l->cap && l->n < HBA_WORDS_MAX) {
        const int cap = l->cap ? 2 * l->cap : 8;
        struct hba_word *words = realloc(l->words, (size_t)cap * sizeof(*words));
        l->cap = words ? cap : l->cap;
        l->words = words ? words : l->words;
    }
    if (word.text && l->n < l->cap && l->n < HBA_WORDS_MAX) {
        l->words[l->n++] = word;
        return 0;
    }
    free_word(&word);
    if (l->n == HBA_WORDS_MAX)
        return err_set(e, ERR_LIMIT, "the line has more than %d words", HBA_WORDS_MAX);
    return err_set(e, ERR_NOMEM, "out of memory");
}

void hba_line_fini(struct hba_line *l)
{
    for (int i = 0; i < l->n; i++)
        free_word(&l->words[i]);
    free(l->words);
    l->words = NULL;
    l->n = l->cap = 0;
}

/* ---- Fields and names --------------------------------------------------------------------------------------------- */

static int line_invalid(struct reading *r, const char *text)
{
    return err_set(r->e, ERR_INVALID, "%s", text);
}

static int line_out_of_memory(struct reading *r)
{
    return err_set(r->e, ERR_NOMEM, "out of memory");
}

static void add_to_text(struct reading *r, char separator, const struct hba_word *w)
{
    if (r->text.n > 0)
        strbuf_addc(&r->text, separator);
    strbuf_addf(&r->text, w->quoting == HBA_QUOTED ? "\"%s\"" : "%s", w->text);
}

/* Returns the number of words in the next field, of which the first becomes the culprit; 0 with an error at the end of the line. */
static int next_field(struct reading *r, const char *what)
{
    struct hba_line *l = r->l;
    const int first = r->next;
    if (first == l->n) {
        (void)err_set(r->e, ERR_INVALID, "the line ends before the %s", what);
        return 0;
    }
    l->culprit = &l->words[first];
    for (; r->next < l->n && l->words[r->next].field == l->culprit->field; r->next++)
        add_to_text(r, r->next == first ? ' ' : ',', &l->words[r->next]);
    return r->next - first;
}

/* Returns the only word of the next field, or NULL with an error. */
static const struct hba_word *next_word(struct reading *r, const char *what)
{
    const int n = next_field(r, what);
    if (n > 1)
        (void)err_set(r->e, ERR_INVALID, "the %s cannot be a list; write one line for each", what);
    return n == 1 ? r->l->culprit : NULL;
}

static bool is_keyword(const struct hba_word *w, const char *keyword)
{
    return w->quoting != HBA_QUOTED && strcmp(w->text, keyword) == 0;
}

static enum hba_name_kind kind_of_name(const struct hba_word *w, enum column column, int version)
{
    const bool before_regex = version > 0 && version < VERSION_WITH_REGEX;
    /* Quotes do not make a regular expression a plain name. */
    if (*w->text == '/' && (column == COLUMN_SYSTEM_USER || !before_regex))
        return HBA_NAME_REGEX;
    if (column == COLUMN_SYSTEM_USER || (column == COLUMN_MAPPED_USER && before_regex))
        return HBA_NAME_LITERAL;
    if (is_keyword(w, "all"))
        return HBA_NAME_ALL;
    if (column != COLUMN_DATABASE)
        return *w->text == '+' && w->quoting != HBA_QUOTED ? HBA_NAME_GROUP : HBA_NAME_LITERAL;
    if (is_keyword(w, "sameuser"))
        return HBA_NAME_SAMEUSER;
    if (is_keyword(w, "samerole") || is_keyword(w, "samegroup"))
        return HBA_NAME_SAMEROLE;
    return is_keyword(w, "replication") ? HBA_NAME_REPLICATION : HBA_NAME_LITERAL;
}

static int read_name(struct reading *r, const struct hba_word *w, enum column column,
                     struct hba_name *name)
{
    r->l->culprit = w;
    if (r->h->n_names++ >= HBA_NAMES_MAX)
        return err_set(r->e, ERR_LIMIT, "there are more than %d names", HBA_NAMES_MAX);
    name->kind = kind_of_name(w, column, r->l->server_version);
    name->maybe_literal = w->quoting == HBA_MAYBE_QUOTED;
    name->text = hba_copy(r->h, w->text);
    if (name->kind == HBA_NAME_GROUP || name->kind == HBA_NAME_SAMEROLE)
        r->h->needs_roles = true;
    return name->text ? 0 : line_out_of_memory(r);
}

static int compile_name(struct reading *r, struct hba_name *name, bool capture)
{
    if (name->kind != HBA_NAME_REGEX)
        return 0;
    const int rc = hba_regex_compile(&r->h->regexes, name->text + 1, capture, r->e);
    if (rc == 0)
        name->regex = r->h->regexes;
    /* A server has compiled its own expressions, so they are not malformed. */
    if (rc != ERR_REFUSED && (rc != ERR_INVALID || !r->l->server_version))
        return rc;
    name->kind = HBA_NAME_UNKNOWN;
    r->unsupported = "the regular expression has a construct that is not supported; avoid back "
                     "references, lookbehind, options but (?i), and rare escapes";
    return 0;
}

static int read_names(struct reading *r, enum column column, struct hba_names *out)
{
    const int n = next_field(r, column == COLUMN_DATABASE ? "database" : "user");
    if (n == 0)
        return ERR_INVALID;
    const struct hba_word *words = r->l->culprit;
    struct hba_name *names = hba_alloc(r->h, (size_t)n * sizeof(*names));
    if (!names)
        return line_out_of_memory(r);
    for (int i = 0; i < n; i++) {
        int rc = read_name(r, &words[i], column, &names[i]);
        if (rc != 0 || (rc = compile_name(r, &names[i], false)) != 0)
            return rc;
    }
    *out = (struct hba_names){names, n};
    return 0;
}

/* ---- Type and address --------------------------------------------------------------------------------------------- */

static int read_type(struct reading *r)
{
    const struct hba_word *w = next_word(r, "connection type");
    if (!w)
        return ERR_INVALID;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (strcmp(w->text, types[i].name) == 0) {
            r->type = types[i].name;
            r->entry.via = types[i].via;
            return 0;
        }
    return line_invalid(r, "invalid connection type; write local, host, hostssl or hostnossl");
}

/* bits is the text behind the slash; NULL: the mask is the next field. */
static int read_mask(struct reading *r, enum hba_family family, const char *bits,
                     struct hba_address *mask)
{
    int64_t n;
    if (!bits) {
        const struct hba_word *w = next_word(r, "netmask");
        if (!w)
            return ERR_INVALID;
        if (!hba_address_read(slice_of(w->text), mask) || mask->family != family)
            return line_invalid(r, "invalid netmask; write 10.0.0.0/8, or 10.0.0.0 255.0.0.0");
        return 0;
    }
    if (!str_to_i64(bits, &n) || n < 0 || n > (family == HBA_IPV4 ? 32 : 128))
        return line_invalid(r, "invalid CIDR mask; write 0 to 32 bits, or up to 128 for IPv6");
    for (int i = 0; i < n; i++)
        mask->bytes[i / 8] |= (uint8_t)(0x80 >> (i % 8));
    return 0;
}

static int read_address(struct reading *r)
{
    static const uint8_t no_bits[sizeof(r->entry.mask.bytes)];
    struct hba_address network;
    const struct hba_word *w = next_word(r, "address");
    if (!w)
        return ERR_INVALID;
    if (is_keyword(w, "all"))
        return 0;
    r->entry.rule.by_address = true;
    if (is_keyword(w, "samehost") || is_keyword(w, "samenet")) {
        r->entry.hosts = is_keyword(w, "samehost") ? HBA_HOSTS_SAMEHOST : HBA_HOSTS_SAMENET;
        r->h->needs_interfaces = true;
        return 0;
    }
    const char *slash = strchrnul(w->text, '/');
    if (!hba_address_read((struct slice){w->text, (size_t)(slash - w->text)}, &network)) {
        if (*slash)
            return line_invalid(r, "invalid IP address before the CIDR mask");
        /* Many files have a line for localhost, which must not lock out every other address. */
        if (strcasecmp(w->text, "localhost") == 0)
            r->entry.hosts = HBA_HOSTS_LOOPBACK;
        r->unsupported = "host names are not supported; write the address, as in 192.0.2.7/32";
        return 0;
    }
    const int rc = read_mask(r, network.family, *slash ? slash + 1 : NULL, &r->entry.mask);
    r->entry.network = network;
    r->entry.via &= network.family == HBA_IPV4 ? HBA_VIA_IPV4 : HBA_VIA_IPV6;
    r->entry.rule.by_address = memcmp(r->entry.mask.bytes, no_bits, sizeof(no_bits)) != 0;
    return rc;
}

/* ---- Method and options ------------------------------------------------------------------------------------------- */

static bool is_type(const struct reading *r, const char *type)
{
    return strcmp(r->type, type) == 0;
}

static const struct method *find_method(const struct reading *r, const char *name)
{
    if (is_type(r, "local") && strcmp(name, "ident") == 0)
        name = "peer";
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(name, methods[i].name) == 0)
            return &methods[i];
    return r->l->server_version ? &unknown_method : NULL;
}

static bool method_has_option(const struct method *m, struct slice name)
{
    for (const char *p = m->options; p[0] && p[1]; p = strchr(p + 1, ' '))
        if (strcspn(p + 1, " ") == name.n && memcmp(p + 1, name.p, name.n) == 0)
            return true;
    return false;
}

static int read_certificate_option(struct reading *r, struct slice name, const char *value)
{
    struct hba_rule *rule = &r->entry.rule;
    if (!is_type(r, "hostssl"))
        return line_invalid(r, "clientcert and clientname are only for hostssl");
    if (slice_eq(name, "clientname")) {
        rule->clientname_dn = strcmp(value, "DN") == 0;
        if (!rule->clientname_dn && strcmp(value, "CN") != 0)
            return line_invalid(r, "invalid clientname; write CN or DN");
    } else if (strcmp(value, "verify-full") == 0) {
        rule->clientcert = HBA_CLIENTCERT_VERIFY_FULL;
    } else if (strcmp(value, "verify-ca") == 0 && rule->method != HBA_CERT) {
        rule->clientcert = HBA_CLIENTCERT_VERIFY_CA;
    } else {
        return line_invalid(r, "invalid clientcert; write verify-full, or verify-ca if the "
                               "method is not cert");
    }
    return 0;
}

static int read_option(struct reading *r, const struct method *m, const struct hba_word *w)
{
    const char *equals = strchr(w->text, '=');
    r->l->culprit = w;
    if (!equals)
        return line_invalid(r, "invalid option; write name=value");
    const struct slice name = {w->text, (size_t)(equals - w->text)};
    if (slice_eq(name, "clientcert") || slice_eq(name, "clientname")) {
        add_to_text(r, ' ', w);
        return read_certificate_option(r, name, equals + 1);
    }
    if (!method_has_option(m, name))
        return err_set(r->e, ERR_INVALID, "method %s has no such option", m->name);
    if (!slice_eq(name, "map"))
        return 0;
    add_to_text(r, ' ', w);
    if (!equals[1]) {
        r->entry.rule.map = NULL;
        return 0;
    }
    r->entry.rule.map = hba_copy(r->h, equals + 1);
    return r->entry.rule.map ? 0 : line_out_of_memory(r);
}

static int read_method(struct reading *r)
{
    struct hba_rule *rule = &r->entry.rule;
    const struct hba_word *w = next_word(r, "authentication method");
    if (!w)
        return ERR_INVALID;
    const struct method *m = find_method(r, w->text);
    if (!m)
        return line_invalid(r, "invalid authentication method; write scram-sha-256, md5, "
                               "password, cert, peer, ldap, pam, radius, trust or reject");
    if (m->method == HBA_PEER && !is_type(r, "local"))
        return line_invalid(r, "method peer is only for local");
    if (m->method == HBA_CERT && !is_type(r, "hostssl"))
        return line_invalid(r, "method cert is only for hostssl");
    if (strcmp(m->name, "gss") == 0 && is_type(r, "local"))
        return line_invalid(r, "method gss is not for local");
    rule->method = m->method;
    rule->method_name = m->name;
    rule->clientcert = m->method == HBA_CERT ? HBA_CLIENTCERT_VERIFY_FULL : HBA_CLIENTCERT_OFF;
    r->unsupported = m->unsupported ? m->unsupported : r->unsupported;
    int rc = 0;
    while (rc == 0 && r->next < r->l->n)
        rc = read_option(r, m, &r->l->words[r->next++]);
    return rc;
}

/* ---- Whole lines -------------------------------------------------------------------------------------------------- */

int hba_line_add_rule(struct hba *h, struct hba_line *l, struct err *e)
{
    char text[RULE_TEXT_MAX];
    struct reading r = {.h = h, .l = l, .e = e};
    struct hba_rule *rule = &r.entry.rule;
    BUG_ON(l->n == 0);
    strbuf_init(&r.text, text, sizeof(text));
    int rc = read_type(&r);
    if (rc == 0)
        rc = read_names(&r, COLUMN_DATABASE, &r.entry.databases);
    if (rc == 0)
        rc = read_names(&r, COLUMN_USER, &r.entry.users);
    if (rc == 0 && !is_type(&r, "local"))
        rc = read_address(&r);
    if (rc == 0)
        rc = read_method(&r);
    if (rc == 0 && !(rule->text = hba_copy(h, text)))
        rc = line_out_of_memory(&r);
    explicit_bzero(text, sizeof(text));
    if (rc != 0)
        return rc;
    rule->file = l->file;
    rule->line = l->line;
    rule->unsupported = r.entry.via ? r.unsupported : NULL;
    return hba_append_rule(h, &r.entry, e);
}

int hba_line_add_mapping(struct hba *h, struct hba_line *l, struct err *e)
{
    char text[RULE_TEXT_MAX];
    struct reading r = {.h = h, .l = l, .e = e};
    struct hba_map_entry m = {.mapping = {.file = l->file, .line = l->line}};
    BUG_ON(l->n == 0);
    strbuf_init(&r.text, text, sizeof(text));
    const struct hba_word *map = next_word(&r, "map name");
    const struct hba_word *system_user = map ? next_word(&r, "system user") : NULL;
    const struct hba_word *user = system_user ? next_word(&r, "database user") : NULL;
    /* Further fields are ignored, as PostgreSQL does. */
    if (!user)
        return ERR_INVALID;
    int rc = read_name(&r, user, COLUMN_MAPPED_USER, &m.user);
    if (rc == 0)
        rc = compile_name(&r, &m.user, false);
    if (rc == 0)
        rc = read_name(&r, system_user, COLUMN_SYSTEM_USER, &m.system_user);
    if (rc != 0)
        return rc;
    if (m.system_user.kind == HBA_NAME_REGEX && m.user.kind == HBA_NAME_LITERAL)
        m.backreference = strstr(m.user.text, "\\1");
    rc = compile_name(&r, &m.system_user, m.backreference != NULL);
    if (rc == 0 && !(m.map = hba_copy(h, map->text)))
        rc = line_out_of_memory(&r);
    m.mapping.unsupported = r.unsupported;
    return rc != 0 ? rc : hba_append_mapping(h, &m, e);
}
