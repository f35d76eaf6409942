#include "init_conf.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/text_file.h"
#include "init_files.h"
#include "init_settings.h"
#include "init_sites.h"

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
    const char *p = l->rest;
    if (!*p)
        return false;
    l->text = (struct slice){p, strcspn(p, "\n")};
    l->rest = p + l->text.n + (p[l->text.n] == '\n');
    p += text_file_mark(l->text);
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

/* ---- Protection ---- */

/* Returns the length of a line of `monitor` up to its closing quote. Returns 0 unless it is a quoted list
 * of keywords, none of which chooses the TLS. */
static size_t open_monitor_length(struct slice line)
{
    const char *end = line.p + line.n, *p = memchr(line.p, '\'', line.n);
    if (!p || p[-1 - (p[-1] == ' ')] != '=')
        return 0;
    for (p++; p < end; p++) {
        const struct slice rest = {p, (size_t)(end - p)};
        if (slice_starts(rest, "://") || slice_starts(rest, "sslmode"))
            return 0;
        if (*p == '\\' || slice_starts(rest, "''"))
            p++;
        else if (*p == '\'')
            return (size_t)(p - line.p);
    }
    return 0;
}

bool init_conf_can_verify(const char *text)
{
    return open_monitor_length(find_setting(text, "cluster", "monitor")) > 0;
}

static void add_verifying_monitor(const struct init_facts *f, struct slice line, struct strbuf *b)
{
    char keywords[4 * INIT_PATH_MAX];
    struct strbuf added;
    const size_t n = open_monitor_length(line);
    strbuf_init(&added, keywords, sizeof keywords);
    if (n > 0)
        init_files_verification(f, &added);
    strbuf_add(b, line.p, n);
    init_files_quoted(keywords, b);
    add_line(b, (struct slice){line.p + n, line.n - n});
}

static bool is_loopback_listener(const struct conf_line *l)
{
    return sets(l, "listen", "address") && slice_eq(l->name, "main") &&
           slice_eq(l->word, "127.0.0.1");
}

/* Without this setting, tanist would admit no client of another machine. */
static bool lacks_auth_hba(const struct init_facts *f, const char *text)
{
    return init_facts_grows(f) && !f->hosts[0].server.superuser &&
           slice_eq(slice_trim(find_setting(text, "auth", "method")), "method = server") &&
           !find_setting(text, "auth", "auth_hba").n &&
           !find_setting(text, "auth", "auth_hba_file").n;
}

/* ---- The virtual address ---- */

static bool is_former_address(const struct init_facts *f, const struct conf_line *l)
{
    return sets(l, "coordination", "virtual_address") && !slice_eq(l->word, f->virtual_address);
}

static bool sets_virtual_address(const struct init_facts *f, const char *text)
{
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (sets(&l, "coordination", "virtual_address") && slice_eq(l.word, f->virtual_address))
            return true;
    return false;
}

/* ---- Hosts come and go ---- */

static const struct init_host *node_of(const struct init_facts *f, const struct conf_line *l)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->port && slice_ieq(l->kind, "node") && slice_eq(l->name, h->node))
            return h;
    return NULL;
}

/* Returns the site whose etcd the line's section names, or NULL. */
static const char *site_of(const struct init_facts *f, const struct conf_line *l)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (slice_ieq(l->kind, "site") && slice_eq(l->name, h->site))
            return h->site;
    return slice_ieq(l->kind, "coordination") ? "" : NULL;
}

static bool loses_section(const struct init_facts *f, const char *site)
{
    return *site &&
           (f->foreign_etcd ? init_sites_nodes(f, site) : init_sites_etcd_members(f, site)) == 0;
}

static bool is_outdated_etcd(const struct init_facts *f, const char *site,
                             const struct conf_line *l)
{
    char url[INIT_VALUE_MAX];
    struct strbuf b;
    if (!slice_ieq(l->key, "etcd"))
        return false;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        strbuf_init(&b, url, sizeof url);
        init_files_etcd_url(h, INIT_ETCD_CLIENT_PORT, &b);
        const char *found = strstr(l->text.p, url);
        if (init_sites_in_etcd(h, site) &&
            (found && found < l->rest) == (h->fate == INIT_FATE_LEAVES))
            return true;
    }
    return false;
}

static bool lacks_main_zone(const char *text, const struct init_host *node)
{
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (sets(&l, "node", "zone") && slice_eq(l.name, node->node))
            return false;
    return strcmp(node->zone, INIT_SITES_MAIN) == 0;
}

/* Writes the line of standby_zones after the command. It is empty if there is no such line: the
 * cluster then has no sites, or an included file names them. */
static void add_standby_zones(const struct init_facts *f, struct strbuf *b)
{
    char text[INIT_PATH_MAX];
    struct strbuf zones;
    const struct slice own =
        find_setting(init_host_text(&f->local, INIT_TEXT_CONF), "failover", "standby_zones");
    strbuf_init(&zones, text, sizeof text);
    const bool changes = init_sites_standby_zones(f, &zones);
    if (changes && zones.n)
        strbuf_addf(b, "standby_zones = %s\n", text);
    else if (!changes && own.n)
        add_line(b, own);
}

static void add_new_sites(const struct init_facts *f, const struct init_host *member,
                          struct strbuf *b)
{
    const char *own = init_host_text(&f->local, INIT_TEXT_CONF);
    const char *text = init_host_text(member, INIT_TEXT_CONF);
    char line[2 * INIT_PATH_MAX];
    struct strbuf zones;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (f->file == INIT_FILE_MEMBER && *h->etcd_site && init_sites_is_first_in_etcd(f, h) &&
            (!h->etcd_listed || has_section(own, "site", h->etcd_site)) &&
            !has_section(text, "site", h->etcd_site))
            init_files_site(f, h->etcd_site, b);
    strbuf_init(&zones, line, sizeof line);
    add_standby_zones(f, &zones);
    if (!zones.n || find_setting(text, "failover", "standby_zones").n)
        return;
    strbuf_addf(b, "\n[failover]\n%s", line);
    if (!find_setting(text, "routing", "zones").n)
        init_files_routing(f, member == &f->local ? init_facts_here(f) : member, b);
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
    /* A failover needs a replica, so the section comes with the second node. */
    if (!init_facts_manager(f) && listed <= 1 && f->n_servers > 1)
        init_files_failover(f, b);
}

void init_conf_edit(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    const char *text = init_host_text(h, INIT_TEXT_CONF);
    BUG_ON(f->file == INIT_FILE_NONE);
    for (struct conf_line l = {.rest = text}; next_line(&l);) {
        const struct init_host *node = node_of(f, &l);
        const char *site = site_of(f, &l);
        const bool leaves = node ? node->fate == INIT_FATE_LEAVES : site && loses_section(f, site);
        /* A comment at the end of a section is about the next one. */
        const bool outlives_section =
            slice_starts(slice_trim(l.text), "#") || slice_starts(l.key, "include");
        if (node && leaves && l.is_header)
            strbuf_addf(b, INIT_FILES_REMOVED "%s\n", node->node);
        if ((leaves && !outlives_section) || is_former_address(f, &l))
            continue;
        if (node && node->machine.loopback && init_facts_grows(f) && sets(&l, "node", "host") &&
            !slice_eq(l.word, node->host))
            strbuf_addf(b, "host = %s\n", node->host);
        else if (f->verifies && sets(&l, "cluster", "monitor"))
            add_verifying_monitor(f, l.text, b);
        else if (is_loopback_listener(&l) && init_settings_opens_listener(f))
            strbuf_adds(b, "address = *\n");
        else if (site && is_outdated_etcd(f, site, &l))
            init_files_etcd(f, site, b);
        else if (sets(&l, "failover", "standby_zones") && init_sites_exist(f))
            add_standby_zones(f, b);
        else
            add_line(b, l.text);
        if (node && sets(&l, "node", "host") && lacks_main_zone(text, node))
            strbuf_adds(b, "zone = " INIT_SITES_MAIN "\n");
        if (*f->virtual_address && sets(&l, "coordination", "etcd") &&
            !sets_virtual_address(f, text))
            strbuf_addf(b, "virtual_address = %s\n", f->virtual_address);
    }
    add_new_sections(f, text, b);
    /* An included file may name etcd. */
    if (f->file == INIT_FILE_MEMBER && *f->virtual_address && !sets_virtual_address(f, b->p))
        strbuf_addf(b, "\n[coordination]\nvirtual_address = %s\n", f->virtual_address);
    if (lacks_auth_hba(f, text))
        strbuf_adds(b, "\n[auth]\n" INIT_FILES_NO_RULES);
    if (init_facts_grows(f) && init_sites_exist(f))
        add_new_sites(f, h, b);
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

/* Returns true if the line begins a section with only one setting, which the other member lacks. Such
 * sections would pile up, empty, as the file passes between the sites. */
static bool begins_foreign_section(struct conf_line l, const char *theirs)
{
    const struct member_setting *s = l.is_header && next_line(&l) ? member_setting_of(&l) : NULL;
    const char next = l.rest[strspn(l.rest, "\n")];
    return s && !find_setting(theirs, s->kind, s->key).n && (!next || next == '[');
}

void init_conf_share(const struct init_facts *f, const struct init_host *h, const char *own,
                     struct strbuf *b)
{
    char identity[INIT_FILES_TEXT_MAX];
    struct strbuf fresh;
    BUG_ON(h->machine.here);
    strbuf_init(&fresh, identity, sizeof identity);
    init_files_identity(f, h, &fresh);
    if (init_sites_exist(f))
        init_files_routing(f, h, &fresh);
    const char *theirs =
        init_facts_is_other_member(h) ? init_host_text(h, INIT_TEXT_CONF) : identity;
    for (struct conf_line l = {.rest = own}; next_line(&l);) {
        const struct member_setting *s = member_setting_of(&l);
        const struct slice line = s ? find_setting(theirs, s->kind, s->key) : l.text;
        if ((sets(&l, "listen", "address") || sets(&l, "http", "address")) &&
            slice_eq(l.word, h->source))
            strbuf_addf(b, "address = %s\n", h->address);
        else if (s ? line.n > 0 : !begins_foreign_section(l, theirs))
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
           !slice_same(slice_trim(slice_of(h->texts[INIT_TEXT_CONF])),
                       slice_trim(slice_of(h->texts[INIT_TEXT_NEW_CONF])));
}

static bool has_line(const char *text, const struct conf_line *wanted)
{
    for (struct conf_line l = {.rest = text}; next_line(&l);)
        if (slice_same(slice_trim(l.text), slice_trim(wanted->text)) &&
            slice_same(l.kind, wanted->kind) && slice_same(l.name, wanted->name))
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
