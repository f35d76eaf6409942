#include "init_conf.h"

#include <string.h>

#include "replication/base/bug.h"
#include "init_files.h"

/* ---- Reading ---- */

/* A reader begins with only `rest` set. */
struct conf_line {
    const char *rest;
    /* The line without its newline. */
    struct slice text;
    /* The section in which it stands, or which it begins. */
    struct slice kind, name;
    bool is_header;
    /* The setting, and the first word of its value. Both are empty in other lines. */
    struct slice key, word;
};

static struct slice take_word(const char **p, const char *before)
{
    *p += strspn(*p, before);
    const struct slice word = {*p, strcspn(*p, " \t\r\n=]#;'")};
    *p += word.n;
    return word;
}

static bool next_line(struct conf_line *l)
{
    static const char byte_order_mark[] = "\xef\xbb\xbf";
    const char *p = l->rest;
    if (!*p)
        return false;
    l->text = (struct slice){p, strcspn(p, "\n")};
    l->rest = p + l->text.n + (p[l->text.n] == '\n');
    p += slice_starts(l->text, byte_order_mark) ? strlen(byte_order_mark) : 0;
    p += strspn(p, " \t");
    l->is_header = *p == '[';
    l->key = l->word = slice_of("");
    if (l->is_header) {
        l->kind = take_word(&p, "[ \t");
        l->name = take_word(&p, " \t");
    } else {
        l->key = take_word(&p, "");
        l->word = take_word(&p, " \t='");
    }
    return true;
}

static bool same_bytes(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static bool sets(const struct conf_line *l, const char *kind, const char *key)
{
    return slice_ieq(l->kind, kind) && slice_ieq(l->key, key);
}

/* Returns the last line that has this setting; empty: none. */
static struct slice find_setting(const char *text, const char *kind, const char *key)
{
    struct slice found = slice_of("");
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (sets(&l, kind, key))
            found = l.text;
    return found;
}

static bool has_section(const char *text, const char *kind, const char *name)
{
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (slice_ieq(l.kind, kind) && slice_eq(l.name, name))
            return true;
    return false;
}

static void add_line(struct strbuf *b, struct slice line)
{
    strbuf_add(b, line.p, line.n);
    strbuf_addc(b, '\n');
}

/* ---- Hosts come and go ---- */

static const struct init_host *node_of(const struct init_facts *f, const struct conf_line *l)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->port && slice_ieq(l->kind, "node") && slice_eq(l->name, h->node))
            return h;
    return NULL;
}

static bool is_outdated_etcd(const struct init_facts *f, const struct conf_line *l)
{
    char url[INIT_VALUE_MAX];
    struct strbuf b;
    if (!sets(l, "coordination", "etcd"))
        return false;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        strbuf_init(&b, url, sizeof url);
        init_files_etcd_url(h, INIT_ETCD_CLIENT_PORT, &b);
        const char *found = strstr(l->text.p, url);
        if (h->runs_etcd && (found && found < l->rest) == (h->fate == INIT_FATE_LEAVES))
            return true;
    }
    return false;
}

static void add_new_sections(const struct init_facts *f, const char *text, struct strbuf *b)
{
    const char *own = init_host_text(&f->local, INIT_TEXT_CONF);
    int listed = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const bool included = h->listed && !has_section(own, "node", h->node);
        listed += h->port && h->listed;
        if (h->port && h->fate == INIT_FATE_JOINS && !included &&
            !has_section(text, "node", h->node))
            init_files_node(f, h, b);
    }
    /* A quorum needs a replica, so the section comes with the second node. */
    if (!init_facts_manager(f) && listed <= 1 && f->n_servers > 1)
        init_files_failover(f, b);
}

void init_conf_edit(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    const char *text = init_host_text(h, INIT_TEXT_CONF);
    BUG_ON(f->file == INIT_FILE_NONE);
    for (struct conf_line l = {.rest = text}; next_line(&l);) {
        const struct init_host *node = node_of(f, &l);
        /* A comment at the end of a section is about the next one. */
        const bool outlives_section =
            slice_starts(slice_trim(l.text), "#") || slice_starts(l.key, "include");
        if (node && node->fate == INIT_FATE_LEAVES && l.is_header)
            strbuf_addf(b, INIT_FILES_REMOVED "%s\n", node->node);
        if (node && node->fate == INIT_FATE_LEAVES && !outlives_section)
            continue;
        if (node && node->machine.loopback && init_facts_grows(f) && sets(&l, "node", "host") &&
            !slice_eq(l.word, node->host))
            strbuf_addf(b, "host = %s\n", node->host);
        else if (is_outdated_etcd(f, &l))
            init_files_etcd(f, b);
        else
            add_line(b, l.text);
    }
    add_new_sections(f, text, b);
}

/* ---- One file for all members ---- */

static const struct member_setting {
    const char *kind, *key;
} of_one_member[] = {
    {"coordination", "name"}, {"coordination", "address"},      {"coordination", "decide"},
    {"routing", "zones"},     {"routing", "consistency_scope"}, {"tanist", "state_dir"},
    {"coordination", "zone"},
};

static const struct member_setting *member_setting_of(const struct conf_line *l)
{
    for (size_t i = 0; i < ARRAY_LEN(of_one_member); i++)
        if (sets(l, of_one_member[i].kind, of_one_member[i].key))
            return &of_one_member[i];
    return NULL;
}

void init_conf_share(const struct init_facts *f, const struct init_host *h, const char *own,
                     struct strbuf *b)
{
    char identity[INIT_PATH_MAX];
    struct strbuf fresh;
    BUG_ON(h->machine.here);
    strbuf_init(&fresh, identity, sizeof identity);
    init_files_identity(f, h, &fresh);
    const char *theirs =
        init_facts_is_other_member(h) ? init_host_text(h, INIT_TEXT_CONF) : identity;
    for (struct conf_line l = {.rest = own}; next_line(&l);) {
        const struct member_setting *s = member_setting_of(&l);
        const struct slice line = s ? find_setting(theirs, s->kind, s->key) : l.text;
        if ((sets(&l, "listen", "address") || sets(&l, "http", "address")) &&
            slice_eq(l.word, h->source))
            strbuf_addf(b, "address = %s\n", h->address);
        else if (!s || line.n)
            add_line(b, line);
    }
    for (struct conf_line l = {.rest = theirs}; next_line(&l);) {
        const struct member_setting *s = member_setting_of(&l);
        if (!s || find_setting(own, s->kind, s->key).n)
            continue;
        strbuf_addf(b, "\n[%s]\n", s->kind);
        add_line(b, l.text);
    }
}

/* ---- Differences ---- */

bool init_conf_changes(const struct init_host *h)
{
    return h->texts[INIT_TEXT_NEW_CONF] &&
           !same_bytes(slice_trim(slice_of(h->texts[INIT_TEXT_CONF])),
                       slice_trim(slice_of(h->texts[INIT_TEXT_NEW_CONF])));
}

static bool has_line(const char *text, const struct conf_line *wanted)
{
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (same_bytes(slice_trim(l.text), slice_trim(wanted->text)) &&
            same_bytes(l.kind, wanted->kind) && same_bytes(l.name, wanted->name))
            return true;
    return false;
}

/* A URI has its password before an @. */
static bool may_hold_secret(struct slice line)
{
    for (; line.n; line.p++, line.n--)
        if (*line.p == '@' || slice_starts(line, "password") || slice_starts(line, "token"))
            return true;
    return false;
}

static void add_lines_only_in(const char *text, char sign, const char *other, struct strbuf *b)
{
    const struct slice none = slice_of("");
    for (struct conf_line l = {.rest = text, .kind = none, .name = none}; next_line(&l);) {
        if (!l.key.n || has_line(other, &l))
            continue;
        strbuf_addf(b, "%c [%.*s%s%.*s] ", sign, (int)l.kind.n, l.kind.p, l.name.n ? " " : "",
                    (int)l.name.n, l.name.p);
        add_line(b, may_hold_secret(l.text) ? l.key : slice_trim(l.text));
    }
}

void init_conf_difference(const struct init_host *h, struct strbuf *b)
{
    const char *before = init_host_text(h, INIT_TEXT_CONF), *after = h->texts[INIT_TEXT_NEW_CONF];
    BUG_ON(!after);
    add_lines_only_in(before, '-', after, b);
    add_lines_only_in(after, '+', before, b);
}
