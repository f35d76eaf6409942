#include "hba_rows.h"

#include "replication/base/bug.h"
#include "hba_line.h"
#include "hba_set.h"

static const char unreadable[] = "the line has an error, or tanist does not understand it; see the "
                                 "column error of the server's view, and correct the file";

/* Decodes the next element of an array at *p, which begins behind the brace, into out. out has room for the whole array.
 * Returns 1 for an element, 0 at the end, and ERR_INVALID if the text is no array. */
static int next_element(const char **p, char *out)
{
    const char *from = *p;
    if (*from == '}')
        return from[1] ? ERR_INVALID : 0;
    const bool quoted = *from == '"';
    for (from += quoted; *from && (quoted ? *from != '"' : *from != ',' && *from != '}'); from++) {
        from += *from == '\\' && from[1];
        *out++ = *from;
    }
    *out = '\0';
    from += quoted && *from;
    if (*from != ',' && *from != '}')
        return ERR_INVALID;
    *p = from + (*from == ',');
    return 1;
}

/* True also if that cannot be found out, since a word that may be a name only refuses more. */
static bool array_may_have(const char *array, const char *text)
{
    if (!array)
        return false;
    char *element = malloc(strlen(array) + 1);
    int rc = element && *array++ == '{' ? 1 : ERR_INVALID;
    while (rc == 1 && (rc = next_element(&array, element)) == 1 && strcmp(element, text) != 0)
        continue;
    free(element);
    return rc != 0;
}

static int next_field_number(const struct hba_line *l)
{
    return l->n ? l->words[l->n - 1].field + 1 : 0;
}

static struct hba_word word_of(const char *text, int field, const char *names_like_keywords)
{
    const bool is_name = *text != '/' && array_may_have(names_like_keywords, text);
    return (struct hba_word){
        .text = strdup(text), .quoting = is_name ? HBA_MAYBE_QUOTED : HBA_UNQUOTED, .field = field};
}

static int push_text(struct hba_line *l, const char *text, const char *names_like_keywords,
                     struct err *e)
{
    if (!text)
        return ERR_INVALID;
    return hba_line_push(l, word_of(text, next_field_number(l), names_like_keywords), e);
}

static bool is_kept_option(const char *option)
{
    const struct slice s = slice_of(option);
    return slice_starts(s, "map=") || slice_starts(s, "clientcert=") ||
           slice_starts(s, "clientname=");
}

/* Appends the elements as one field. wanted may be NULL: then all are taken, and there must be one. */
static int push_array(struct hba_line *l, const char *array, const char *names_like_keywords,
                      bool (*wanted)(const char *), struct err *e)
{
    if (!array || *array++ != '{')
        return ERR_INVALID;
    const int field = next_field_number(l), n_before = l->n;
    const size_t bytes = strlen(array) + 1;
    char *element = malloc(bytes);
    if (!element)
        return err_set(e, ERR_NOMEM, "out of memory");
    int rc = 0;
    while (rc == 0 && (rc = next_element(&array, element)) == 1)
        rc = !wanted || wanted(element)
                 ? hba_line_push(l, word_of(element, field, names_like_keywords), e)
                 : 0;
    explicit_bzero(element, bytes);
    free(element);
    return rc == 0 && !wanted && l->n == n_before ? ERR_INVALID : rc;
}

static int push_row(struct hba_line *l, const struct hba_server *server, const struct hba_row *row,
                    struct err *e)
{
    int rc = push_text(l, row->type, NULL, e);
    if (rc == 0)
        rc = push_array(l, row->database, server->keyword_databases, NULL, e);
    if (rc == 0)
        rc = push_array(l, row->user_name, server->keyword_roles, NULL, e);
    if (rc == 0 && strcmp(row->type, "local") != 0)
        rc = push_text(l, row->address, NULL, e);
    if (rc == 0 && row->netmask)
        rc = push_text(l, row->netmask, NULL, e);
    if (rc == 0)
        rc = push_text(l, row->auth_method, NULL, e);
    if (rc == 0 && row->options)
        rc = push_array(l, row->options, NULL, is_kept_option, e);
    return rc;
}

static int add_unreadable_rule(struct hba *h, const struct hba_line *l, struct err *e)
{
    static const struct hba_name any[] = {{.kind = HBA_NAME_ALL}, {.kind = HBA_NAME_REPLICATION}};
    const struct hba_entry entry = {.databases = {any, 2},
                                    .users = {any, 1},
                                    .via = HBA_VIA_UNIX | HBA_VIA_TCP,
                                    .rule = {.file = l->file,
                                             .line = l->line,
                                             .text = "",
                                             .method = HBA_OTHER,
                                             .method_name = "unknown",
                                             .unsupported = unreadable}};
    return hba_append_rule(h, &entry, e);
}

static bool is_for_own_host(const struct hba_entry *entry)
{
    return entry->via == HBA_VIA_UNIX || entry->hosts != HBA_HOSTS_ANY ||
           (entry->rule.by_address && hba_address_is_loopback(&entry->network));
}

static void adapt_to_server(struct hba_entry *entry, const struct hba_server *server,
                            const struct hba_row *row)
{
    struct hba_rule *rule = &entry->rule;
    entry->of_other_host = server->on_other_host;
    entry->server = server->address;
    if (!rule->unsupported && array_may_have(row->options, "quoted"))
        rule->unsupported = "a keyword is in quotes, which make it a name; remove them, or use "
                            "auth_hba_file";
    if (!rule->unsupported && rule->clientcert == HBA_CLIENTCERT_VERIFY_FULL &&
        server->hides_clientname && server->version >= HBA_VERSION_WITH_CLIENTNAME)
        rule->unsupported = "only the file shows which name of a certificate counts; grant the "
                            "monitoring role pg_read_server_files, and EXECUTE on "
                            "pg_read_binary_file(text) and pg_stat_file(text, boolean), or use "
                            "auth_hba_file";
    rule->needs_crl = server->has_crl && rule->clientcert != HBA_CLIENTCERT_OFF;
    if (rule->map && !rule->unsupported && server->version < HBA_VERSION_WITH_MAPS)
        rule->unsupported = "PostgreSQL shows its user name maps only since version 15; use "
                            "auth_hba_file and auth_ident_file";
    /* With verify-full, the certificate proves who the client is. Method md5 takes both kinds of stored password. */
    if (server->on_other_host && rule->method == HBA_TRUST && !rule->unsupported &&
        rule->clientcert != HBA_CLIENTCERT_VERIFY_FULL && is_for_own_host(entry)) {
        rule->method = HBA_MD5;
        rule->method_name = "md5";
        rule->trust_withheld = true;
    }
}

int hba_add_row(struct hba *h, const struct hba_server *server, const struct hba_row *row,
                struct err *e)
{
    BUG_ON(server->version <= 0);
    struct hba_line l = {.file = row->file ? row->file : "pg_hba.conf",
                         .line = row->line,
                         .server_version = server->version};
    int rc = push_row(&l, server, row, e);
    if (rc == 0)
        rc = hba_line_add_rule(h, &l, e);
    if (rc == 0)
        adapt_to_server(&h->entries[h->n_entries - 1], server, row);
    if (rc == ERR_INVALID)
        rc = add_unreadable_rule(h, &l, e);
    hba_line_fini(&l);
    return rc;
}

int hba_add_ident_row(struct hba *h, const struct hba_server *server,
                      const struct hba_ident_row *row, struct err *e)
{
    BUG_ON(server->version <= 0);
    struct hba_line l = {.file = row->file ? row->file : "pg_ident.conf",
                         .line = row->line,
                         .server_version = server->version};
    int rc = push_text(&l, row->map_name, NULL, e);
    if (rc == 0)
        rc = push_text(&l, row->sys_name, NULL, e);
    if (rc == 0)
        rc = push_text(&l, row->pg_username, server->keyword_roles, e);
    if (rc == 0)
        rc = hba_line_add_mapping(h, &l, e);
    if (rc == ERR_INVALID) {
        const struct hba_map_entry any = {.system_user = {.kind = HBA_NAME_ALL},
                                          .user = {.kind = HBA_NAME_ALL},
                                          .mapping = {l.file, l.line, unreadable}};
        rc = hba_append_mapping(h, &any, e);
    }
    hba_line_fini(&l);
    return rc;
}
