#include "etcd_text.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/base64.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

/* ---- Base64, as the gateway wants all keys and values ----------------------------------------------------------------- */

static json_t *encode(const char *p, size_t n)
{
    char *text = malloc(BASE64_ROOM(n));
    BUG_ON(!text);
    (void)base64_encode(p, n, text);
    json_t *value = json_string(text);
    free(text);
    return value;
}

/* At *to, which then is behind it: the room is as large as the whole answer. NULL: not base64. */
static char *decode(const char *text, char **to)
{
    char *start = *to;
    const struct slice in = slice_of(text);
    size_t n;
    if (base64_decode(in, (uint8_t *)start, in.n, &n) != 0)
        return NULL;
    start[n] = '\0';
    *to += n + 1;
    return start;
}

/* ---- Requests ------------------------------------------------------------------------------------------------------ */

/* PREFIX/CLUSTER/KEY; the last byte of `key` may be one that ends a range. */
static json_t *full_key(const char *prefix, const char *cluster, const char *key)
{
    char text[512];
    const int n = snprintf(text, sizeof(text), "%s/%s%s", prefix, cluster, key);
    BUG_ON(n < 0 || (size_t)n >= sizeof(text));
    return encode(text, (size_t)n);
}

/* All keys of the cluster: what begins with its place and a slash. The byte after the slash is the zero. */
static json_t *cluster_range(const char *prefix, const char *cluster)
{
    return json_pack("{s:o, s:o}", "key", full_key(prefix, cluster, "/"), "range_end",
                     full_key(prefix, cluster, "0"));
}

static json_t *register_key(const char *prefix, const char *cluster, const char *key)
{
    char relative[KV_KEY_MAX + 1];
    snprintf(relative, sizeof(relative), "/%s", key);
    return full_key(prefix, cluster, relative);
}

static json_t *comparison(const char *prefix, const char *cluster, const struct kv_compare *c)
{
    char revision[24];
    snprintf(revision, sizeof(revision), "%" PRId64, c->revision);
    return json_pack("{s:s, s:s, s:o, s:s}", "target", "MOD", "result", "EQUAL", "key",
                     register_key(prefix, cluster, c->key), "mod_revision", revision);
}

static json_t *change(const char *prefix, const char *cluster, const struct kv_change *c)
{
    json_t *key = register_key(prefix, cluster, c->key);
    const int n = (int)strlen(c->key);
    if (!c->value && n > 0 && c->key[n - 1] == '/') {
        char end[KV_KEY_MAX];
        snprintf(end, sizeof(end), "%.*s0", n - 1, c->key);
        return json_pack("{s:{s:o, s:o}}", "request_delete_range", "key", key, "range_end",
                         register_key(prefix, cluster, end));
    }
    if (!c->value)
        return json_pack("{s:{s:o}}", "request_delete_range", "key", key);
    return json_pack("{s:{s:o, s:o}}", "request_put", "key", key, "value",
                     encode(c->value, strlen(c->value)));
}

static char *text_of(json_t *root)
{
    char *text = root ? json_dumps(root, JSON_COMPACT) : NULL;
    BUG_ON(!text);
    json_decref(root);
    return text;
}

char *etcd_text_txn(const char *prefix, const char *cluster, const struct kv_txn *t)
{
    BUG_ON(t->only && (t->n_compares || t->n_changes));
    if (t->only)
        return text_of(json_pack("{s:[{s:{s:o}}]}", "success", "request_range", "key",
                                 register_key(prefix, cluster, t->only)));
    json_t *compare = json_array(), *success = json_array(), *failure = json_array();
    for (int i = 0; i < t->n_compares; i++)
        json_array_append_new(compare, comparison(prefix, cluster, &t->compares[i]));
    for (int i = 0; i < t->n_changes; i++)
        json_array_append_new(success, change(prefix, cluster, &t->changes[i]));
    json_array_append_new(success,
                          json_pack("{s:o}", "request_range", cluster_range(prefix, cluster)));
    json_array_append_new(failure,
                          json_pack("{s:o}", "request_range", cluster_range(prefix, cluster)));
    return text_of(
        json_pack("{s:o, s:o, s:o}", "compare", compare, "success", success, "failure", failure));
}

char *etcd_text_watch(const char *prefix, const char *cluster)
{
    return text_of(json_pack("{s:o}", "create_request", cluster_range(prefix, cluster)));
}

char *etcd_text_login(const char *user, const char *password)
{
    return text_of(json_pack("{s:s, s:s}", "name", user, "password", password));
}

/* ---- Answers ------------------------------------------------------------------------------------------------------- */

static bool fail(struct etcd_failure *f, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);
static bool fail(struct etcd_failure *f, int code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    f->code = code;
    vsnprintf(f->why, sizeof(f->why), fmt, ap);
    va_end(ap);
    return false;
}

static const char *text_at(const json_t *o, const char *name)
{
    const char *text = json_string_value(json_object_get(o, name));
    return text ? text : "";
}

/* Absent is zero. */
static int64_t number_at(const json_t *o, const char *name)
{
    int64_t n = 0;
    (void)str_to_i64(text_at(o, name), &n);
    return n;
}

/* {"error":..,"message":..,"code":N}, and of streams {"error":{"grpc_code":N,"message":..}}. Newer ones leave out the first error, or
 * call the second code "code". */
static bool is_error(const json_t *root, struct etcd_failure *f)
{
    const json_t *error = json_object_get(root, "error");
    const json_t *at = json_is_object(error) ? error : root;
    const json_t *code = json_object_get(at, "grpc_code");
    if (!code)
        code = json_object_get(at, "code");
    if (!error && !code)
        return false;
    const char *message = text_at(at, "message");
    if (!*message)
        message = text_at(at, "error");
    fail(f, (int)json_integer_value(code), "%.160s",
         *message ? message : "an error without a text");
    return true;
}

/* What to do about the answers of etcd that stop tanist for good. */
static const struct {
    const char *words, *advice;
} advices[] = {
    {"404 page not found", "start etcd with --enable-grpc-gateway=true, and check that the URL is "
                           "one of its client URLs"},
    {"CommonName of client", "use a client certificate without a common name (CN): with "
                             "authentication on, etcd's HTTP gateway refuses any other"},
    {"database space exceeded", "etcd's quota is full: run etcdctl compact, defrag and alarm "
                                "disarm, and set --auto-compaction-retention"},
    {"permission denied", "give the user's role readwrite on all keys below [coordination] prefix"},
    {"user name is empty",
     "etcd has authentication on: set user and password_file in [coordination]"},
    {"authentication failed",
     "correct user or password_file in [coordination]; a reload reads the file again"},
};

/* The advice goes first: it survives a truncation, and the quoted answer ends the text. */
static void add_advice(struct etcd_failure *f)
{
    const struct etcd_failure plain = *f;
    for (size_t i = 0; i < ARRAY_LEN(advices); i++)
        if (strstr(plain.why, advices[i].words))
            fail(f, plain.code, "%s. Error: %s", advices[i].advice, plain.why);
}

/* Quotes the printable start of text, which need not end with a NUL. */
static void fail_not_json(struct etcd_failure *f, const char *text, size_t n)
{
    enum { QUOTED_MAX = 100 };
    size_t quoted = 0;
    while (quoted < n && quoted < QUOTED_MAX && text[quoted] >= ' ' && text[quoted] <= '~')
        quoted++;
    if (quoted)
        fail(f, 0, "the answer is not etcd's JSON: %.*s", (int)quoted, text);
    else
        fail(f, 0, "the answer is not etcd's JSON: %s", n ? "(not text)" : "(empty)");
}

static json_t *load(const char *text, size_t n, struct etcd_failure *f)
{
    json_error_t e;
    json_t *root = json_loadb(text, n, 0, &e);
    if (!json_is_object(root))
        fail_not_json(f, text, n);
    else if (!is_error(root, f))
        return root;
    add_advice(f);
    json_decref(root);
    return NULL;
}

/* Keys outside the place are not ours; etcd does not send any. */
static bool read_row(const json_t *kv, const char *place, struct kv_row *row, char **to)
{
    const char *key = decode(text_at(kv, "key"), to);
    if (!key || strncmp(key, place, strlen(place)) != 0)
        return false;
    const char *value = decode(text_at(kv, "value"), to);
    if (!value)
        return false;
    *row = (struct kv_row){
        .key = key + strlen(place), .value = value, .revision = number_at(kv, "mod_revision")};
    return row->revision > 0;
}

static bool read_rows(const json_t *range, const char *place, struct kv_answer *a, char *to,
                      struct etcd_failure *f)
{
    const json_t *kvs = json_object_get(range, "kvs");
    if (json_array_size(kvs) > KV_ROWS_MAX)
        return fail(f, 0, "%zu keys below %s, and the limit is %d", json_array_size(kvs), place,
                    KV_ROWS_MAX);
    size_t i;
    const json_t *kv;
    json_array_foreach(kvs, i, kv)
    {
        if (!read_row(kv, place, &a->rows[a->n_rows++], &to))
            return fail(f, 0, "the answer has a key that cannot be read");
    }
    return true;
}

bool etcd_text_answer(const char *text, size_t n, const char *prefix, const char *cluster,
                      struct kv_answer *a, uint64_t *term, char **memory, struct etcd_failure *f)
{
    char place[512];
    *a = (struct kv_answer){.outcome = KV_UNKNOWN};
    *memory = NULL;
    json_t *root = load(text, n, f);
    if (!root)
        return false;
    snprintf(place, sizeof(place), "%s/%s/", prefix, cluster);
    const json_t *header = json_object_get(root, "header");
    const json_t *responses = json_object_get(root, "responses");
    const size_t n_responses = json_array_size(responses);
    const json_t *range =
        n_responses ? json_object_get(json_array_get(responses, n_responses - 1), "response_range")
                    : NULL;
    a->revision = number_at(header, "revision");
    *term = 0;
    bool ok = str_to_u64(text_at(header, "cluster_id"), &a->etcd_id) && a->revision > 0 &&
              str_to_u64(text_at(header, "raft_term"), term) && range;
    if (!ok) {
        fail(f, 0, "the answer lacks its header or its range");
    } else {
        /* Four letters are three bytes and perhaps a NUL: the text is always longer. */
        *memory = malloc(n + 1);
        BUG_ON(!*memory);
        ok = read_rows(range, place, a, *memory, f);
    }
    if (ok) {
        a->outcome = json_is_true(json_object_get(root, "succeeded")) ? KV_DONE : KV_REFUSED;
    } else {
        a->n_rows = 0;
        free(*memory);
        *memory = NULL;
    }
    json_decref(root);
    return ok;
}

char *etcd_text_token(const char *text, size_t n, struct etcd_failure *f)
{
    json_t *root = load(text, n, f);
    if (!root)
        return NULL;
    char *token = strdup(text_at(root, "token"));
    BUG_ON(!token);
    json_decref(root);
    if (*token)
        return token;
    free(token);
    fail(f, 0, "the answer to the login has no token");
    return NULL;
}

bool etcd_text_watched(const char *line, size_t n, struct etcd_failure *f)
{
    json_t *root = load(line, n, f);
    if (!root)
        return false;
    const json_t *result = json_object_get(root, "result");
    bool goes_on = true;
    if (json_is_true(json_object_get(result, "canceled"))) {
        const char *why = text_at(result, "cancel_reason");
        goes_on = fail(f, 0, "the watch was cancelled: %s", *why ? why : "no reason given");
    }
    json_decref(root);
    return goes_on;
}

char *etcd_text_written(const char *line, size_t n, const char *prefix, const char *cluster,
                        struct kv_answer *a)
{
    struct etcd_failure ignored;
    char place[512], *memory = malloc(n + 1), *to = memory;
    BUG_ON(!memory);
    snprintf(place, sizeof(place), "%s/%s/", prefix, cluster);
    json_t *root = load(line, n, &ignored);
    const json_t *events = json_object_get(json_object_get(root, "result"), "events");
    const size_t count = json_array_size(events);
    bool ok = count > 0 && count <= KV_ROWS_MAX;
    for (a->n_rows = 0; ok && (size_t)a->n_rows < count; a->n_rows++) {
        const json_t *event = json_array_get(events, (size_t)a->n_rows);
        ok = strcmp(text_at(event, "type"), "DELETE") != 0 &&
             read_row(json_object_get(event, "kv"), place, &a->rows[a->n_rows], &to);
    }
    json_decref(root);
    if (ok)
        return memory;
    free(memory);
    return NULL;
}

uint64_t etcd_text_metric(const char *text, size_t n, const char *name)
{
    char start[128], number[32];
    const size_t length = (size_t)snprintf(start, sizeof(start), "\n%s ", name);
    BUG_ON(length >= sizeof(start));
    const char *at = n ? memmem(text, n, start, length) : NULL;
    if (!at)
        return 0;
    const size_t left = n - (size_t)(at - text) - length;
    snprintf(number, sizeof(number), "%.*s", (int)(left < sizeof(number) ? left : sizeof(number)),
             at + length);
    const double value = strtod(number, NULL);
    return value > 0 && value < 0x1p63 ? (uint64_t)value : 0;
}

bool etcd_text_healthy(const char *text, size_t n)
{
    struct etcd_failure ignored;
    json_t *root = load(text, n, &ignored);
    const bool healthy = strcmp(text_at(root, "health"), "true") == 0;
    json_decref(root);
    return healthy;
}

int etcd_text_members(const char *text, size_t n, struct etcd_member *answering)
{
    struct etcd_failure ignored;
    json_t *root = load(text, n, &ignored);
    const json_t *members = json_object_get(root, "members");
    const char *own = text_at(json_object_get(root, "header"), "member_id");
    int voters = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const bool learner = json_is_true(json_object_get(member, "isLearner"));
        uint64_t id;
        voters += !learner;
        if (strcmp(text_at(member, "ID"), own) == 0 && str_to_u64(own, &id)) {
            answering->id = id;
            answering->learner = learner;
        }
    }
    json_decref(root);
    return voters;
}

bool etcd_text_wants_login(const struct etcd_failure *f)
{
    return f->code == ETCD_CODE_TOKEN ||
           (f->code == ETCD_CODE_INVALID && (strstr(f->why, "user name is empty") ||
                                             strstr(f->why, "revision of auth store is old")));
}
