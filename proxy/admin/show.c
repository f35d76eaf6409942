#include "show.h"

#include "replication/base/table.h"
#include "replication/service/status.h"
#include "control.h"
#include "proxy/metadata/metadata.h"
#include "proxy/context/proxy.h"
#include "proxy/net/certificates.h"
#include "bouncer.h"
#include "console_call.h"
#include "merge.h"
#include "promise.h"

static const char tag[] = "SHOW";

/* ---- The control plane -------------------------------------------------------------------------------------------- */

struct table *show_cluster_rows(const struct proxy *p)
{
    uint64_t failing = 0;
    for (int i = 0; i < FAILED_CHECKS_MAX; i++) {
        const struct failed_check *k = &p->metadata->failed_checks.entries[i];
        if (k->kind && k->verdict == CHECK_BROKEN)
            failing |= UINT64_C(1) << k->cluster;
    }
    status_note_failed_checks(p->manager, failing);
    struct table *clusters = status_clusters(p->manager, p->leaves_until != 0);
    struct table *promised = clusters ? promise_add_columns(p, clusters) : NULL;
    struct table *host_loss = status_host_loss(p->manager);
    struct table *reindex = status_reindex(p->manager);
    struct table *last = host_loss && reindex ? merge_beside(host_loss, reindex) : NULL;
    struct table *t = promised && last ? merge_beside(promised, last) : NULL;
    table_free(last);
    table_free(reindex);
    table_free(host_loss);
    table_free(promised);
    table_free(clusters);
    return t;
}

void show_clusters(struct console_call *call)
{
    console_answer_rows(call, show_cluster_rows(call->proxy), tag);
}

static void on_change_records(void *arg, const char *member, const struct table *rows)
{
    const struct console_call *call = arg;
    (void)member;
    status_learn_changes(call->proxy->manager, rows);
}

static void on_changes_learned(void *arg, const char *silent)
{
    struct console_call *call = arg;
    console_call_note_silent(call, silent);
    console_answer_rows(call, status_changes(call->proxy->manager), tag);
}

void show_changes(struct console_call *call)
{
    if (call->req.for_member)
        console_answer_rows(call, status_change_records(call->proxy->manager), tag);
    else
        other_members_ask(call->proxy,
                          &(struct other_members_question){.text = call->command->words,
                                                           .on_rows = on_change_records,
                                                           .done = on_changes_learned,
                                                           .arg = call});
}

void show_failed_checks(struct console_call *call)
{
    console_answer_rows(call, failed_checks_table(call->proxy), tag);
}

/* ---- The daemon --------------------------------------------------------------------------------------------------- */

void show_certificates(struct console_call *call)
{
    console_answer_rows(call, certificates_table(call->proxy->certificates, clock_wall()), tag);
}

static void show_config_section(struct table *t, const struct conf_section *s, const void *root)
{
    const char *name = "";
    const void *instance;
    for (int at = 0; (instance = conf_instance(s, root, at, &name)) != NULL; at++)
        for (int i = 0; i < s->n_settings; i++) {
            const struct conf_setting *row = &s->settings[i];
            char value[CONF_VALUE_MAX];
            conf_value_text(row, instance, value, sizeof value);
            if (s->named)
                table_cellf(t, "%s %s.%s", s->kind, name, row->name);
            else
                table_cellf(t, "%s.%s", s->kind, row->name);
            table_cell(t, (row->flags & CONF_HOOK) && *value ? "********" : value);
            table_cell(t, row->def ? row->def : "");
            table_cell(t, row->flags & CONF_RELOAD ? "yes" : "no");
        }
}

void show_config(struct console_call *call)
{
    static const char *const columns[] = {"key", "value", "default", "changeable"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    int n;
    const struct conf_section *sections = config_sections(&n);
    for (int i = 0; t && i < n; i++)
        show_config_section(t, &sections[i], call->proxy->conf);
    if (t)
        bouncer_config_rows(t, call->proxy->conf);
    console_answer_rows(call, t, tag);
}

void show_state(struct console_call *call)
{
    static const char *const columns[] = {"key", "value"};
    struct table *t = table_new(columns, 2);
    if (t) {
        table_cell(t, "active");
        table_cell(t, call->proxy->stopping ? "no" : "yes");
        table_cell(t, "paused");
        table_cell(t, control_gates(call->proxy->control)->all_paused ? "yes" : "no");
        table_cell(t, "suspended");
        table_cell(t, "no");
    }
    console_answer_rows(call, t, tag);
}

static void pause_row(struct table *t, const char *database, const char *state, usec_t at)
{
    const usec_t age = clock_now(clock_real()) - at;
    table_cell(t, database);
    table_cell(t, state);
    table_cell_time(t, clock_wall() - age);
    table_cell_i64(t, age / USEC_PER_MS);
}

void show_pauses(struct console_call *call)
{
    static const char *const columns[] = {"database", "state", "since", "since_ms"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    const struct control_gates *g = control_gates(call->proxy->control);
    if (t && g->all_paused)
        pause_row(t, "*", "paused", g->all_paused_at);
    for (int i = 0; t && i < g->n; i++) {
        if (g->gates[i].paused)
            pause_row(t, g->gates[i].database, "paused", g->gates[i].paused_at);
        if (g->gates[i].disabled)
            pause_row(t, g->gates[i].database, "disabled", g->gates[i].disabled_at);
    }
    console_answer_rows(call, t, tag);
}

void show_help(struct console_call *call)
{
    static const char *const columns[] = {"command", "description", "rights"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (enum console_id id = CONSOLE_EMPTY + 1; t && id < CONSOLE_ID_NR; id++) {
        const struct console_command *c = console_command(id);
        if (!c->doc)
            continue;
        table_cellf(t, "%s%s%s", c->words, *c->usage ? " " : "", c->usage);
        table_cell(t, c->doc);
        table_cell(t, c->access == CONSOLE_LOOK ? "stats" : "admin");
    }
    console_answer_rows(call, t, tag);
}
