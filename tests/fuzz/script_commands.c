#include "script_commands.h"

#include <stdio.h>
#include <string.h>

#include "proxy/daemon/worker.h"
#include "configs.h"
#include "daemon.h"
#include "fake_answers.h"
#include "fake_client.h"
#include "fake_manager.h"
#include "fake_node.h"
#include "fake_sql.h"

enum { WAIT_MS_MAX = 4000000, NUMBER_MAX = 255 };

unsigned script_number(struct slice text, unsigned max)
{
    uint64_t n = 0;
    for (size_t i = 0; i < text.n && n <= max && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        n = n * 10 + (unsigned)(text.p[i] - '0');
    return n < max ? (unsigned)n : max;
}

/* Returns the text up to the first blank, and leaves the rest in *text. */
static struct slice cut_word(struct slice *text)
{
    const char *blank = memchr(text->p, ' ', text->n);
    const struct slice word = {text->p, blank ? (size_t)(blank - text->p) : text->n};
    const size_t used = word.n + (blank != NULL);
    *text = (struct slice){text->p + used, text->n - used};
    return word;
}

/* ":error SQLSTATE TEXT" and the like: see struct fake_fault. */
static bool plan_fault(struct slice name, struct slice argument)
{
    static const char *const names[] = {
        [FAULT_ERROR] = "error", [FAULT_PARSE_ERROR] = "parse-error", [FAULT_FATAL] = "fatal",
        [FAULT_LOSS] = "loss",   [FAULT_UNSYNCED] = "unsynced",       [FAULT_LARGE] = "large",
        [FAULT_SHAPE] = "shape"};
    for (unsigned kind = FAULT_ERROR; kind < ARRAY_LEN(names); kind++) {
        if (!slice_eq(name, names[kind]))
            continue;
        struct fake_fault f = {.kind = kind};
        const struct slice code = kind <= FAULT_FATAL ? cut_word(&argument) : slice_of("");
        snprintf(f.sqlstate, sizeof(f.sqlstate), "%.*s", (int)code.n, code.p);
        snprintf(f.text, sizeof(f.text), "%.*s", (int)argument.n, argument.p);
        fake_sql_plan(&f);
        return true;
    }
    return false;
}

/* Commands without an argument that switch something on, or off again. */
static bool toggle(struct proxy *p, struct slice name)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {{"hold", &fake_nodes.holding},
                 {"refuse", &fake_nodes.refusing},
                 {"hold-queries", &fake_answers.holding},
                 {"share", &p->shares_at_once}};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (slice_eq(name, flags[i].name)) {
            *flags[i].flag ^= true;
            return true;
        }
    }
    return false;
}

/* A reload to trust lets in the clients whose login has begun. */
static void reload(struct proxy *p, struct slice name)
{
    struct config *conf = configs_find(name);
    for (int i = 0; i < FAKE_CLIENTS_MAX; i++)
        fake_clients[i].entitled |= conf->auth.method == METHOD_TRUST;
    daemon_reload(p, conf);
}

void script_command(struct proxy *p, struct slice line)
{
    char text[FAKE_NAME_MAX];
    const struct slice name = cut_word(&line);
    const unsigned number = script_number(line, NUMBER_MAX);
    snprintf(text, sizeof(text), "%.*s", (int)line.n, line.p);
    if (plan_fault(name, line) || toggle(p, name))
        return;
    if (slice_eq(name, "wait")) {
        daemon_wait(p, script_number(line, WAIT_MS_MAX) * USEC_PER_MS);
    } else if (slice_eq(name, "node-auth")) {
        fake_nodes.auth = number;
    } else if (slice_eq(name, "lag")) {
        fake_manager_toggle_lag(number);
    } else if (slice_eq(name, "down")) {
        fake_manager_toggle_down(number);
    } else if (slice_eq(name, "failover")) {
        fake_manager_failover();
    } else if (slice_eq(name, "write-lease")) {
        publish_write_lease(p->publish, 0, number ? USEC_NEVER : worker_now());
    } else if (slice_eq(name, "notify")) {
        fake_manager_notify(text);
    } else if (slice_eq(name, "fail-queries")) {
        (void)str_copy(fake_answers.sqlstate, sizeof(fake_answers.sqlstate), text);
    } else if (slice_eq(name, "alter-role")) {
        fake_answers.role_state = number;
        fake_answers.role_version++;
    } else if (slice_eq(name, "ddl")) {
        fake_answers.facts = number;
        fake_answers.catalog_version++;
    } else if (slice_eq(name, "reload")) {
        reload(p, line);
    } else if (slice_eq(name, "stop")) {
        for (int i = 0; i < p->n_workers; i++)
            worker_leave(p->workers[i]);
    }
}
