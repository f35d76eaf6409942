#include "listen_convert.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/service/query.h"
#include "proxy/context/worker.h"
#include "listen_private.h"

EMBED_SQL(listen_sql_convert, SQL_FILE("convert"));

enum { BATCH_PAYLOADS_MAX = 512, BATCH_HEX_MAX = 2 * BACKLOG_ENTRY_MAX + BATCH_PAYLOADS_MAX };

static const usec_t QUERY_TIMEOUT = 10 * USEC_PER_SEC;

/* A note with payloads, to the manager's thread or back. */
struct convert_msg {
    struct worker *worker;
    uint64_t serial;
    struct channels_source source;
    char encoding[CHANNELS_ENCODING_MAX];
    /* This is empty in the answer to a query that has failed. */
    char hex[];
};

struct conversion {
    char encoding[CHANNELS_ENCODING_MAX];
    size_t n;
    uint64_t at[BATCH_PAYLOADS_MAX];
    /* The request is owned until it is sent. */
    struct convert_msg *request;
    size_t hex_n;
    uint64_t serial;
    usec_t sent_at;
    /* The payloads borrow from `text`, which is NULL if the query has failed. */
    struct slice payloads[BATCH_PAYLOADS_MAX];
    char *text;
};

static void conversion_free(struct conversion *k)
{
    if (!k)
        return;
    free(k->request);
    free(k->text);
    free(k);
}

static int compare_positions(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static const uint64_t *find_in(const struct conversion *k, uint64_t at, const char *encoding)
{
    if (!k || strcmp(k->encoding, encoding) != 0)
        return nullptr;
    return bsearch(&at, k->at, k->n, sizeof(at), compare_positions);
}

enum convert_result convert_find(const struct worker *w, uint64_t at, const char *encoding,
                                 struct slice *out)
{
    const struct conversion *k = w->listen.converted;
    const uint64_t *found = find_in(k, at, encoding);
    if (!found)
        return CONVERT_UNKNOWN;
    if (!k->text)
        return k->n == 1 ? CONVERT_IMPOSSIBLE : CONVERT_UNKNOWN;
    *out = k->payloads[found - k->at];
    return CONVERT_DONE;
}

/* -- the answer -- */

/* Returns the bytes of all payloads, or NULL unless the answer has as many as the batch. */
static char *decode_answer(struct conversion *k, const char *hex)
{
    char *const text = *hex ? malloc(strlen(hex) / 2 + 1) : nullptr;
    char *to = text;
    size_t n = 0;
    for (; text && *hex && n < k->n; n++) {
        const char *const from = to;
        for (; str_hex_digit(hex[0]) >= 0 && str_hex_digit(hex[1]) >= 0; hex += 2)
            *to++ = (char)(str_hex_digit(hex[0]) * 16 + str_hex_digit(hex[1]));
        k->payloads[n] = (struct slice){from, (size_t)(to - from)};
        hex += *hex == ',';
    }
    if (n == k->n && !*hex)
        return text;
    free(text);
    return nullptr;
}

static void finish(struct worker *w, const char *hex)
{
    struct worker_listen *l = &w->listen;
    conversion_free(l->converted);
    l->converted = l->conversion;
    l->conversion = nullptr;
    l->converted->text = decode_answer(l->converted, hex);
    feed_on_converted(w);
}

static void on_answer(void *owner, const void *copy)
{
    struct worker *w = owner;
    const struct convert_msg *m = copy;
    if (w->listen.conversion && w->listen.conversion->serial == m->serial)
        finish(w, m->hex);
}

void convert_tick(struct worker *w, usec_t now)
{
    if (w->listen.conversion && now - w->listen.conversion->sent_at > 2 * QUERY_TIMEOUT)
        finish(w, "");
}

void convert_fini(struct worker *w)
{
    conversion_free(w->listen.conversion);
    conversion_free(w->listen.converted);
}

/* -- the manager's thread -- */

static void on_result(void *arg, const struct query_result *r, const struct err *)
{
    struct convert_msg *request = arg;
    const char *hex = r && query_n_rows(r) == 1 ? query_text(r, 0, 0) : nullptr;
    const size_t n = hex ? strlen(hex) : 0, size = sizeof(*request) + n + 1;
    struct convert_msg *m = request->worker->proxy->stopping ? nullptr : calloc(1, size);
    if (m) {
        m->serial = request->serial;
        memcpy(m->hex, hex ? hex : "", n);
        (void)note_send(&request->worker->loop, on_answer, m, size);
    }
    free(m);
    free(request);
}

/* Every database of the cluster has the same conversions. */
static void on_request(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct convert_msg *m = copy;
    const struct query_spec spec = {.cluster = m->source.cluster,
                                    .sql = listen_sql_convert,
                                    .params = {m->hex, m->source.encoding, m->encoding},
                                    .n_params = 3,
                                    .timeout = QUERY_TIMEOUT,
                                    .repeated = true};
    struct err e;
    struct convert_msg *request = p->stopping ? nullptr : malloc(sizeof(*request));
    if (!request)
        return;
    *request = *m;
    if (manager_query(p->manager, &spec, on_result, request, &e) < 0)
        on_result(request, nullptr, &e);
}

/* -- the request -- */

bool convert_begin(struct worker *w, const struct channels_source *source, const char *encoding)
{
    struct conversion *k = w->listen.conversion ? nullptr : calloc(1, sizeof(*k));
    struct convert_msg *m = k ? malloc(sizeof(*m) + BATCH_HEX_MAX) : nullptr;
    if (!m) {
        free(k);
        return false;
    }
    k->serial = worker_serial(w);
    *m = (struct convert_msg){.worker = w, .serial = k->serial, .source = *source};
    (void)str_copy(m->encoding, sizeof(m->encoding), encoding);
    (void)str_copy(k->encoding, sizeof(k->encoding), encoding);
    k->request = m;
    w->listen.conversion = k;
    return true;
}

bool convert_add(struct worker *w, uint64_t at, struct slice payload)
{
    static const char digits[] = "0123456789abcdef";
    struct conversion *k = w->listen.conversion;
    BUG_ON(k->n == BATCH_PAYLOADS_MAX);
    BUG_ON(k->hex_n + 2 * payload.n + 1 > BATCH_HEX_MAX);
    char *to = k->request->hex + k->hex_n;
    for (size_t i = 0; i < payload.n; i++) {
        *to++ = digits[(uint8_t)payload.p[i] >> 4];
        *to++ = digits[(uint8_t)payload.p[i] & 15];
    }
    *to++ = ',';
    k->hex_n = (size_t)(to - k->request->hex);
    k->at[k->n++] = at;
    /* A payload of a batch that has failed goes alone, which shows whether it was the cause. */
    return k->n < BATCH_PAYLOADS_MAX &&
           (k->n > 1 || !find_in(w->listen.converted, at, k->encoding));
}

void convert_send(struct worker *w)
{
    struct conversion *k = w->listen.conversion;
    BUG_ON(k->n == 0);
    k->request->hex[k->hex_n - 1] = '\0';
    k->sent_at = worker_now();
    /* convert_tick ends the wait for a note that is lost. */
    (void)note_send(&w->proxy->loop, on_request, k->request, sizeof(*k->request) + k->hex_n);
    free(k->request);
    k->request = nullptr;
}
