#include "conninfo.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const char SPACES[] = " \t\n\r\f\v";

static const char *const TLS_KEYWORDS[] = {"sslmode", "sslrootcert", "sslcrl", "sslcrldir"};

/* One rewrite: the pair that was read last, and the result so far. */
struct rewrite {
    /* Each pair is kept, as a line of a service file. */
    bool as_lines;
    /* NULL: only the keywords of TLS are replaced. */
    const struct conninfo_place *to;
    /* Not NULL: the result is only the last value of this keyword. */
    const char *wanted;
    struct strbuf out;
    bool has_dbname, has_user_timeout;
    char keyword[CONNINFO_TEXT_MAX], value[CONNINFO_TEXT_MAX];
};

static bool is_given(const char *text)
{
    return text && *text;
}

/* target_session_attrs chooses among several hosts. With one host it could only refuse it: a replica that passes on what
 * another one lacks, or a new primary that is still read-only. */
static bool is_replaced(const struct rewrite *w)
{
    static const char *const place[] = {"host", "hostaddr", "port", "target_session_attrs"};
    if (!w->to)
        return slice_eq_any(slice_of(w->keyword), TLS_KEYWORDS, ARRAY_LEN(TLS_KEYWORDS));
    if (slice_eq_any(slice_of(w->keyword), place, ARRAY_LEN(place)))
        return true;
    return (is_given(w->to->user) && strcmp(w->keyword, "user") == 0) ||
           (is_given(w->to->application_name) && strcmp(w->keyword, "application_name") == 0);
}

static void keep_pair(struct rewrite *w)
{
    if (w->as_lines) {
        strbuf_addf(&w->out, "%s=%s\n", w->keyword, w->value);
        return;
    }
    if (w->wanted) {
        if (strcmp(w->keyword, w->wanted) == 0) {
            strbuf_init(&w->out, w->out.p, w->out.cap);
            strbuf_adds(&w->out, w->value);
        }
        return;
    }
    w->has_dbname |= strcmp(w->keyword, "dbname") == 0;
    w->has_user_timeout |= strcmp(w->keyword, "tcp_user_timeout") == 0;
    if (!is_replaced(w))
        strbuf_add_conninfo(&w->out, w->keyword, w->value);
}

/* Reads the value at p into w->value. Returns its end, or NULL if a quote is not closed. */
static const char *read_value(struct rewrite *w, const char *p)
{
    struct strbuf b;
    strbuf_init(&b, w->value, sizeof(w->value));
    const bool quoted = *p == '\'';
    for (p += quoted; *p && (quoted ? *p != '\'' : !strchr(SPACES, *p)); p++) {
        if (*p == '\\' && !*++p)
            break;
        strbuf_addc(&b, *p);
    }
    w->out.truncated |= b.truncated;
    return !quoted ? p : *p ? p + 1 : NULL;
}

static bool read_keywords(struct rewrite *w, const char *p)
{
    while (*(p += strspn(p, SPACES))) {
        const size_t n = strcspn(p, "= \t\n\r\f\v");
        const char *equals = p + n + strspn(p + n, SPACES);
        if (n == 0 || n >= sizeof(w->keyword) || *equals != '=')
            return false;
        (void)str_copy(w->keyword, n + 1, p);
        p = read_value(w, equals + 1 + strspn(equals + 1, SPACES));
        if (!p)
            return false;
        keep_pair(w);
    }
    return true;
}

static bool percent_decode(const char *p, size_t n, char out[CONNINFO_TEXT_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, CONNINFO_TEXT_MAX);
    for (size_t i = 0; i < n; i++) {
        if (p[i] != '%') {
            strbuf_addc(&b, p[i]);
            continue;
        }
        const int high = i + 2 < n ? str_hex_digit(p[i + 1]) : -1;
        const int low = high < 0 ? -1 : str_hex_digit(p[i + 2]);
        if (low < 0 || high + low == 0)
            return false;
        strbuf_addc(&b, (char)(high * 16 + low));
        i += 2;
    }
    return !b.truncated;
}

/* A part of a URI that is empty is not given. */
static bool keep_uri_part(struct rewrite *w, const char *keyword, const char *p, size_t n)
{
    (void)str_copy(w->keyword, sizeof(w->keyword), keyword);
    if (!percent_decode(p, n, w->value))
        return false;
    if (n > 0)
        keep_pair(w);
    return true;
}

static bool read_uri_parameters(struct rewrite *w, const char *p)
{
    while (*p) {
        const size_t n = strcspn(p, "&"), name = strcspn(p, "=&");
        if (name == 0 || name == n || !percent_decode(p, name, w->keyword) ||
            !percent_decode(p + name + 1, n - name - 1, w->value) || strpbrk(w->keyword, "= '"))
            return false;
        /* JDBC's spelling, which libpq accepts in a URI only. */
        if (!w->wanted && strcmp(w->keyword, "ssl") == 0 && strcmp(w->value, "true") == 0)
            strbuf_add_conninfo(&w->out, "sslmode", "require");
        else
            keep_pair(w);
        p += n + (p[n] == '&');
    }
    return true;
}

/* p: [user[:password]@][hosts][/dbname][?keyword=value&...] */
static bool read_uri(struct rewrite *w, const char *p)
{
    const size_t login = strcspn(p, "@/");
    if (p[login] == '@') {
        const size_t user = strcspn(p, ":@"), password = user + (user < login);
        if (!keep_uri_part(w, "user", p, user) ||
            !keep_uri_part(w, "password", p + password, login - password))
            return false;
        p += login + 1;
    }
    p += strcspn(p, "/?");
    p += *p == '/';
    const size_t dbname = strcspn(p, "?");
    return keep_uri_part(w, "dbname", p, dbname) &&
           read_uri_parameters(w, p + dbname + (p[dbname] == '?'));
}

/* The text behind the scheme; NULL if `text` is no URI. */
static const char *uri_body(const char *text)
{
    static const char *const schemes[] = {"postgresql://", "postgres://"};
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++)
        if (strncmp(text, schemes[i], strlen(schemes[i])) == 0)
            return text + strlen(schemes[i]);
    return NULL;
}

static int check_length(const struct strbuf *out, struct err *e)
{
    if (out->truncated || out->n >= CONNINFO_TEXT_MAX)
        return err_set(e, ERR_LIMIT, "primary_conninfo is too long: PostgreSQL reads %d bytes",
                       CONNINFO_TEXT_MAX - 1);
    return 0;
}

int conninfo_repoint(const char *old, const struct conninfo_place *to, char *out, size_t cap,
                     struct err *e)
{
    BUG_ON(!is_given(to->host));
    BUG_ON(old == out);
    struct rewrite w = {.to = to};
    strbuf_init(&w.out, out, cap);
    const char *uri = uri_body(old);
    if (!(uri ? read_uri(&w, uri) : read_keywords(&w, old)))
        return err_set(e, ERR_INVALID, "primary_conninfo is no connection string");
    if (is_given(to->dbname) && !w.has_dbname)
        strbuf_add_conninfo(&w.out, "dbname", to->dbname);
    if (is_given(to->tcp_user_timeout) && !w.has_user_timeout)
        strbuf_add_conninfo(&w.out, "tcp_user_timeout", to->tcp_user_timeout);
    if (is_given(to->user))
        strbuf_add_conninfo(&w.out, "user", to->user);
    if (is_given(to->application_name))
        strbuf_add_conninfo(&w.out, "application_name", to->application_name);
    strbuf_add_conninfo(&w.out, "host", to->host);
    strbuf_addf(&w.out, " port='%u'", (unsigned)to->port);
    return check_length(&w.out, e);
}

int conninfo_with_tls(const char *old, const char *other, char *out, size_t cap, struct err *e)
{
    BUG_ON(old == out);
    struct rewrite w = {0};
    strbuf_init(&w.out, out, cap);
    if (uri_body(old) || !read_keywords(&w, old))
        return err_set(e, ERR_INVALID, "primary_conninfo is no list of keywords");
    for (size_t i = 0; i < ARRAY_LEN(TLS_KEYWORDS); i++)
        if (conninfo_value(other, TLS_KEYWORDS[i], w.value))
            strbuf_add_conninfo(&w.out, TLS_KEYWORDS[i], w.value);
    return check_length(&w.out, e);
}

bool conninfo_value(const char *conninfo, const char *keyword, char out[CONNINFO_TEXT_MAX])
{
    struct rewrite w = {.wanted = keyword};
    strbuf_init(&w.out, out, CONNINFO_TEXT_MAX);
    const char *uri = uri_body(conninfo);
    return (uri ? read_uri(&w, uri) : read_keywords(&w, conninfo)) && w.out.n > 0;
}

bool conninfo_service_lines(const char *keywords, char *out, size_t cap)
{
    struct rewrite w = {.as_lines = true};
    BUG_ON(keywords == out);
    strbuf_init(&w.out, out, cap);
    return read_keywords(&w, keywords) && !w.out.truncated;
}
