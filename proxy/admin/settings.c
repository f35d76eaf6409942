#include "settings.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "proxy/core/session/look.h"
#include "proxy/context/proxy.h"
#include "console_call.h"

/* ---- RELOAD ------------------------------------------------------------------------------------------------------- */

static void report_needs_restart(struct console_call *call)
{
    static const char *const columns[] = {"report"};
    struct table *t = table_new(columns, 1);
    if (t)
        table_cellf(t, "reloaded, but a change of %s needs a restart; the old value stays",
                    call->needs_restart);
    console_answer_report(call, t);
}

static void on_reloaded(void *arg, const struct err *e)
{
    struct console_call *call = arg;
    if (e->code == ERR_INVALID)
        console_answer_error(
            call, ERRRESP_CONFIG_FILE_ERROR, e->text,
            "The old configuration stays in force; `tanist check` shows every error.");
    else if (e->code != 0)
        console_answer_error(call, ERRRESP_NOT_IN_PREREQUISITE_STATE, e->text,
                             "The old configuration stays in force.");
    else if (*call->needs_restart)
        report_needs_restart(call);
    else
        console_answer_tag(call, "RELOAD");
}

void settings_reload(struct console_call *call)
{
    struct strbuf restart;
    strbuf_init(&restart, call->needs_restart, sizeof call->needs_restart);
    call->console->daemon->reload(call->proxy, &restart, on_reloaded, call);
}

/* ---- SET ---------------------------------------------------------------------------------------------------------- */

static bool skip_word(struct slice *s, const char *word)
{
    const size_t n = strlen(word);
    if (s->n < n || !slice_ieq((struct slice){s->p, n}, word) ||
        (s->n > n && !strchr(" \t\r\n;", s->p[n])))
        return false;
    *s = slice_trim((struct slice){s->p + n, s->n - n});
    return true;
}

/* "name = value", "name TO value" or, of RESET, the name alone. */
static struct slice name_in(struct slice s)
{
    size_t n = 0;
    while (n < s.n && !strchr("=;", s.p[n]) &&
           !(strchr(" \t\r\n", s.p[n]) && s.n - n > 3 && (s.p[n + 1] | 32) == 't' &&
             (s.p[n + 2] | 32) == 'o' && strchr(" \t\r\n", s.p[n + 3])))
        n++;
    s = slice_trim((struct slice){s.p, n});
    if (s.n >= 2 && strchr("\"'", s.p[0]) && s.p[s.n - 1] == s.p[0])
        s = (struct slice){s.p + 1, s.n - 2};
    return s;
}

/* What PostgreSQL spells in words of its own, and what its sessions have. */
static bool is_of_sessions(struct slice s)
{
    static const char *const phrases[] = {"ALL",           "NAMES",       "TIME ZONE",
                                          "AUTHORIZATION", "TRANSACTION", "CHARACTERISTICS",
                                          "CONSTRAINTS"};
    static const char *const more[] = {"check_function_bodies",
                                       "escape_string_warning",
                                       "idle_session_timeout",
                                       "lc_messages",
                                       "lc_monetary",
                                       "lc_numeric",
                                       "lc_time",
                                       "quote_all_identifiers",
                                       "synchronize_seqscans",
                                       "transaction_timeout",
                                       "xmloption"};
    for (size_t i = 0; i < ARRAY_LEN(phrases); i++)
        if (skip_word(&s, phrases[i]))
            return true;
    s = name_in(s);
    if (slice_ieq_any(s, more, ARRAY_LEN(more)))
        return true;
    return !memchr(s.p, '.', s.n) && look_name_kind(s) != LOOK_NAME_OTHER;
}

/* By the key that SHOW CONFIG shows ("pool *.pool_size"), or by the last part of it. */
static const struct conf_setting *find(struct slice key, const char **kind)
{
    const char *dot = memrchr(key.p, '.', key.n);
    const struct slice name =
        dot ? (struct slice){dot + 1, (size_t)(key.p + key.n - dot - 1)} : key;
    int n;
    const struct conf_section *sections = config_sections(&n);
    for (int i = 0; i < n; i++) {
        const size_t len = strlen(sections[i].kind);
        if (dot && (key.n <= len || !slice_ieq((struct slice){key.p, len}, sections[i].kind) ||
                    !strchr(" .", key.p[len])))
            continue;
        for (int k = 0; k < sections[i].n_settings; k++)
            if (slice_ieq(name, sections[i].settings[k].name)) {
                *kind = sections[i].kind;
                return &sections[i].settings[k];
            }
    }
    return NULL;
}

void settings_set(struct console_call *call)
{
    struct slice s = slice_trim(slice_of(call->parsed.sql));
    const char *kind = "";
    char message[160], hint[256];
    if (!skip_word(&s, "SESSION"))
        (void)skip_word(&s, "LOCAL");
    if (is_of_sessions(s)) {
        console_answer_tag(call, call->command->words);
        return;
    }
    s = name_in(s);
    const struct conf_setting *found = find(s, &kind);
    const int n = s.n < 80 ? (int)s.n : 80;
    if (!found) {
        snprintf(message, sizeof message, "unrecognized configuration parameter \"%.*s\"", n, s.p);
        console_answer_error(call, ERRRESP_UNDEFINED_OBJECT, message,
                             "SHOW CONFIG lists the settings of tanist.");
        return;
    }
    snprintf(message, sizeof message, "setting \"%.*s\" of tanist cannot be changed by %s", n, s.p,
             call->command->words);
    snprintf(hint, sizeof hint, "Change %s in section [%s] of the configuration file, then %s.",
             found->name, kind, found->flags & CONF_RELOAD ? "RELOAD" : "restart tanist");
    console_answer_error(call, ERRRESP_CANT_CHANGE_PARAM, message, hint);
}
