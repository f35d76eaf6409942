/* auth_type = hba. tanist reads the same files, but as PostgreSQL does: pgbouncer skips each line that it does not understand. */
#include "bouncer.h"

#include "proxy/conf/hba_files.h"
#include "draft.h"
#include "source.h"

static bool has_word(const char *text, const char *beginning)
{
    for (const char *p = strstr(text, beginning); p; p = strstr(p + 1, beginning))
        if (p == text || p[-1] == ' ' || p[-1] == ',' || (p[-1] == '"' && *p == '/'))
            return true;
    return false;
}

/* For pgbouncer 10.1.2.3/8 matches no address, and for PostgreSQL the whole network. */
static bool has_host_bits(const char *text)
{
    char word[64];
    struct hba_address a;
    const char *slash = strrchr(text, '/');
    const char *space = slash ? memrchr(text, ' ', (size_t)(slash - text)) : NULL;
    if (!space)
        return false;
    (void)snprintf(word, sizeof(word), "%.*s", (int)(slash - space - 1), space + 1);
    if (!hba_address_parse(word, &a))
        return false;
    for (unsigned long i = strtoul(slash + 1, NULL, 10); i < 8 * sizeof(a.bytes); i++)
        if (a.bytes[i / 8] & (0x80 >> (i % 8)))
            return true;
    return false;
}

static bool is_skipped_by_bouncer(const struct hba_rule *rule, const char *path)
{
    static const char *const words[] = {
        "+",           "/",          "samerole", "samegroup", "samehost", "samenet", "hostnogssenc",
        "clientcert=", "clientname="};
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (has_word(rule->text, words[i]))
            return true;
    return strcmp(rule->file, path) != 0 || has_host_bits(rule->text);
}

static void note_rules(struct draft *d, const struct hba *h, const char *path,
                       const struct source_line *at)
{
    const struct hba_rule *rule, *skipped = NULL, *judged = NULL;
    for (int i = 0; (rule = hba_rule_at(h, i)); i++) {
        if (rule->method == HBA_REJECT || rule->unsupported)
            continue;
        if (!skipped && is_skipped_by_bouncer(rule, path))
            skipped = rule;
        if (!judged && rule->method == HBA_SERVER)
            judged = rule;
    }
    if (skipped)
        draft_restrict(d, at,
                       "pgbouncer skips the rule at %s:%d, and tanist applies it as PostgreSQL "
                       "does. Remove such rules if they are not meant to admit anybody.",
                       skipped->file, skipped->line);
    if (judged)
        bouncer_note_server_method(d, at, judged->method_name);
}

void bouncer_note_server_method(struct draft *d, const struct source_line *at, const char *method)
{
    draft_restrict(d, at,
                   "A login to PostgreSQL checks these passwords, which clients send over TLS. "
                   "Set up %s for tanist's address in pg_hba.conf of the servers.",
                   method);
}

void bouncer_take_hba(struct bouncer *b)
{
    char path[SOURCE_PATH_MAX];
    struct err e = {0};
    const struct pair *rules = pairs_find(&b->settings, "auth_hba_file");
    const struct pair *maps = pairs_find(&b->settings, "auth_ident_file");
    if (!rules || !*rules->value) {
        draft_restrict(b->d, pairs_find(&b->settings, "auth_type")->at,
                       "Without auth_hba_file pgbouncer admits nobody. Set auth_hba_file, or "
                       "auth_hba = server, in section [auth].");
        return;
    }
    access_set_file(b->d, "auth", "auth_hba_file", rules->value, rules->at);
    if (maps)
        access_set_file(b->d, "auth", "auth_ident_file", maps->value, maps->at);
    source_path(rules->at, rules->value, path);
    struct hba *h = hba_new();
    if (!h)
        draft_out_of_memory(b->d);
    else if (hba_add_file(h, HBA_FILE_RULES, path, &hba_files_reader, &e) == 0)
        note_rules(b->d, h, path, rules->at);
    else
        draft_note(b->d, rules->at, false,
                   "%s. tanist reads the file as PostgreSQL does, and skips no line: correct it.",
                   e.text);
    hba_unref(h);
}
