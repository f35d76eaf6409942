#include "command.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

/* ---- Names -------------------------------------------------------------------------------------------------------- */

static const char show[] = "SHOW ";

bool command_is_shown(enum console_id id)
{
    const struct console_command *c = console_command(id);
    return c->access == CONSOLE_LOOK && strncmp(c->words, show, strlen(show)) == 0;
}

bool command_is_run(enum console_id id)
{
    const enum console_access access = console_command(id)->access;
    /* A process that takes over comes through the control socket. */
    return access != CONSOLE_NOISE && access != CONSOLE_INSPECT && !command_is_shown(id) &&
           id != CONSOLE_TAKEOVER;
}

void command_path(enum console_id id, char out[COMMAND_PATH_MAX])
{
    (void)str_copy(out, COMMAND_PATH_MAX,
                   console_command(id)->words + (command_is_shown(id) ? strlen(show) : 0));
    for (char *p = out; *p; p++)
        *p = *p == ' ' ? '-' : (char)tolower((unsigned char)*p);
}

enum console_id command_find(const char *path, bool shown)
{
    char name[COMMAND_PATH_MAX];
    for (enum console_id id = CONSOLE_EMPTY + 1; id < CONSOLE_ID_NR; id++) {
        if (!(shown ? command_is_shown(id) : command_is_run(id)))
            continue;
        command_path(id, name);
        if (strcmp(name, path) == 0)
            return id;
    }
    return CONSOLE_EMPTY;
}

/* ---- Arguments ---------------------------------------------------------------------------------------------------- */

enum argument_type { ARGUMENT_NAME = 1, ARGUMENT_FLAG, ARGUMENT_ID, ARGUMENT_SQL };

struct argument {
    enum console_args_kind of;
    const char *name;
    enum argument_type type;
    size_t at, size; /* in struct console_parsed */
    bool required;
    enum console_id only; /* CONSOLE_EMPTY: every command with such arguments */
};

#define AT(member) \
    offsetof(struct console_parsed, member), sizeof(((struct console_parsed *)NULL)->member)

static const struct argument arguments[] = {
    {CONSOLE_ARGS_NODE, "node", ARGUMENT_NAME, AT(node), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_NODE, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_NODE, "dry_run", ARGUMENT_FLAG, AT(dry_run), false, CONSOLE_ADOPT},
    {CONSOLE_ARGS_NODE, "wait", ARGUMENT_FLAG, AT(wait), false, CONSOLE_REBUILD},
    {CONSOLE_ARGS_NODE, "in_place", ARGUMENT_FLAG, AT(in_place), false, CONSOLE_REBUILD},
    {CONSOLE_ARGS_MEMBER, "member", ARGUMENT_NAME, AT(node), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_MEMBER, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_SITE, "site", ARGUMENT_NAME, AT(node), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_SITE, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_SITE, "dry_run", ARGUMENT_FLAG, AT(dry_run), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_CLUSTER, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_CHANGE, "to", ARGUMENT_NAME, AT(node), false, CONSOLE_SWITCHOVER},
    {CONSOLE_ARGS_CHANGE, "to", ARGUMENT_NAME, AT(node), false, CONSOLE_FAILOVER},
    {CONSOLE_ARGS_CHANGE, "from", ARGUMENT_NAME, AT(from), false, CONSOLE_SWITCHOVER},
    {CONSOLE_ARGS_CHANGE, "from", ARGUMENT_NAME, AT(from), false, CONSOLE_FAILOVER},
    {CONSOLE_ARGS_CHANGE, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_CHANGE, "at", ARGUMENT_NAME, AT(literal), false, CONSOLE_SWITCHOVER},
    {CONSOLE_ARGS_CHANGE, "dry_run", ARGUMENT_FLAG, AT(dry_run), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_CHANGE, "accept_data_loss", ARGUMENT_FLAG, AT(accept_data_loss), false,
     CONSOLE_FAILOVER},
    {CONSOLE_ARGS_CHANGE, "accept_data_loss", ARGUMENT_FLAG, AT(accept_data_loss), false,
     CONSOLE_SWITCHOVER},
    {CONSOLE_ARGS_CHANGE, "force", ARGUMENT_FLAG, AT(force), false, CONSOLE_FAILOVER},
    {CONSOLE_ARGS_ON_OFF, "on", ARGUMENT_FLAG, AT(on), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ON_OFF, "cluster", ARGUMENT_NAME, AT(cluster), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "sql", ARGUMENT_SQL, AT(sql), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "database", ARGUMENT_NAME, AT(database), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "user", ARGUMENT_NAME, AT(user), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "floor", ARGUMENT_NAME, AT(floor), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "application", ARGUMENT_NAME, AT(application), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "address", ARGUMENT_NAME, AT(address), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_ROUTE, "listener", ARGUMENT_NAME, AT(listener), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_DATABASES, "database", ARGUMENT_NAME, AT(database), false, CONSOLE_EMPTY},
    {CONSOLE_ARGS_DATABASE, "database", ARGUMENT_NAME, AT(database), true, CONSOLE_EMPTY},
    {CONSOLE_ARGS_CLIENT, "id", ARGUMENT_ID, AT(client), true, CONSOLE_EMPTY},
};

static bool argument_is_of(const struct argument *a, enum console_id id)
{
    return a->of == console_command(id)->args && (a->only == CONSOLE_EMPTY || a->only == id);
}

static const struct argument *argument_at(enum console_id id, int i)
{
    for (size_t k = 0; k < ARRAY_LEN(arguments); k++)
        if (argument_is_of(&arguments[k], id) && i-- == 0)
            return &arguments[k];
    return NULL;
}

const char *command_argument(enum console_id id, int i, bool *required)
{
    const struct argument *a = argument_at(id, i);
    *required = a && a->required;
    return a ? a->name : NULL;
}

static int argument_text(const struct argument *a, const json_t *v, char *out, size_t cap,
                         struct err *e)
{
    if (!json_is_string(v))
        return err_set(e, ERR_INVALID, "\"%s\" must be a string", a->name);
    if (a->required && !*json_string_value(v))
        return err_set(e, ERR_INVALID, "\"%s\" is empty", a->name);
    if (!str_copy(out, cap, json_string_value(v)))
        return err_set(e, ERR_INVALID, "\"%s\" is longer than %zu bytes", a->name, cap - 1);
    return 0;
}

static int argument_take(const struct argument *a, const json_t *v, struct console_parsed *out,
                         char *sql, struct err *e)
{
    char *to = (char *)out + a->at;
    switch (a->type) {
    case ARGUMENT_NAME:
        return argument_text(a, v, to, a->size, e);
    case ARGUMENT_SQL:
        return argument_text(a, v, sql, COMMAND_SQL_MAX, e);
    case ARGUMENT_FLAG:
        if (!json_is_boolean(v))
            return err_set(e, ERR_INVALID, "\"%s\" must be true or false", a->name);
        *(bool *)to = json_is_true(v);
        return 0;
    case ARGUMENT_ID:
        if (json_is_string(v))
            return console_parse_client(json_string_value(v), out, e);
        if (!json_is_integer(v) || json_integer_value(v) < 0)
            return err_set(e, ERR_INVALID,
                           "\"%s\" must be a number, or a client of /api/v1/activity", a->name);
        out->client = (uint64_t)json_integer_value(v);
        return 0;
    }
    return 0;
}

static int command_take(enum console_id id, json_t *object, struct console_parsed *out, char *sql,
                        struct err *e)
{
    const struct argument *a;
    for (int i = 0; (a = argument_at(id, i)) != NULL; i++) {
        const json_t *v = json_object_get(object, a->name);
        const int rc = v             ? argument_take(a, v, out, sql, e)
                       : a->required ? err_set(e, ERR_INVALID, "\"%s\" is missing", a->name)
                                     : 0;
        if (rc != 0)
            return rc;
        json_object_del(object, a->name);
    }
    const char *unknown = json_object_iter_key(json_object_iter(object));
    return unknown ? err_set(e, ERR_INVALID, "unknown argument \"%.40s\"", unknown) : 0;
}

int command_read(enum console_id id, const char *body, size_t n, struct console_parsed *out,
                 char sql[COMMAND_SQL_MAX], struct err *e)
{
    json_error_t why;
    *out = (struct console_parsed){.id = id};
    *sql = '\0';
    json_t *object = n ? json_loadb(body, n, JSON_REJECT_DUPLICATES, &why) : json_object();
    if (!object)
        return err_set(e, ERR_INVALID, "the body is not JSON: line %d: %s", n ? why.line : 0,
                       n ? why.text : "out of memory");
    const int rc = json_is_object(object)
                       ? command_take(id, object, out, sql, e)
                       : err_set(e, ERR_INVALID, "the body must be a JSON object");
    json_decref(object);
    return rc;
}
