/* A listener passes to the new process of a restart without a gap and without a repetition.
 *
 * The old process offers the channels of a source. The new one listens on them too, keeps its
 * backlog from then on, and sends a marker, which is a notification on a channel that only these
 * two know. PostgreSQL delivers in one order to all, so "n notifications after the marker" names
 * the same place in both processes. A session takes that place along.
 *
 * An offer is a file in memory with C strings: the cluster's name, the database, the encoding, the
 * channel of the marker, and the other channels. Manager's thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/net/fdpass.h"
#include "listen.h"
#include "listen_private.h"

/* An offer whose marker does not come is repeated after this time. */
static const usec_t OFFER_AGAIN = USEC_PER_SEC;

/* -- the old process -- */

void hub_set_successor(struct hub *h, int fd)
{
    uint64_t name = 0;
    h->successor_fd = fd >= 0 && crypto_random(&name, sizeof(name)) == 0 ? fd : -1;
    if (h->successor_fd >= 0)
        snprintf(h->marker, sizeof(h->marker), "tanist_%llx", (unsigned long long)name);
}

static bool write_offer(const struct hub *h, const struct wish *marker, FILE *file)
{
    const struct channels_source *source = &marker->source;
    bool ok = fprintf(file, "%s%c%s%c%s%c%s%c", h->proxy->conf->repl.clusters[source->cluster].name,
                      0, source->dbname, 0, source->encoding, 0, marker->channel, 0) > 0;
    for (const struct wish *wish = h->all; wish && ok; wish = wish->hh.next)
        if (wish->workers && channels_source_eq(&wish->source, source))
            ok = fprintf(file, "%s%c", wish->channel, 0) > 0;
    return ok && fflush(file) == 0 && fseek(file, 0, SEEK_SET) == 0;
}

/* A worker asks again if the offer fails. */
void hub_offer(struct hub *h, struct wish *marker)
{
    const usec_t now = worker_now();
    struct err e = {0};
    if (h->successor_fd < 0 || !marker->offer_due || !marker->heard ||
        (marker->offered_at && now - marker->offered_at < OFFER_AGAIN))
        return;
    const int fd = memfd_create("channels", MFD_CLOEXEC);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : nullptr;
    if (file && write_offer(h, marker, file) &&
        fdpass_send(h->successor_fd, "listen", ++h->n_offers, &fd, 1, &e) == 0) {
        marker->offer_due = false;
        marker->offered_at = now;
    }
    if (file)
        (void)fclose(file);
    else if (fd >= 0)
        close(fd);
}

void hub_on_marker_wanted(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct hub_msg *m = copy;
    struct hub *h = p->hub;
    if (p->stopping || h->successor_fd < 0)
        return;
    struct wish *marker = hub_want(h, &m->source, h->marker, 0);
    if (!marker)
        return;
    marker->offer_due = true;
    hub_offer(h, marker);
}

/* -- the new process -- */

/* Returns false at the end of the file, or if the string does not fit. */
static bool read_string(FILE *file, char *out, size_t cap)
{
    for (size_t i = 0; i < cap; i++) {
        const int c = getc(file);
        if (c == EOF)
            return false;
        out[i] = (char)c;
        if (c == 0)
            return true;
    }
    return false;
}

static bool read_source(const struct repl_conf *conf, FILE *file, struct channels_source *out)
{
    char cluster[sizeof(conf->clusters[0].name)];
    if (!read_string(file, cluster, sizeof(cluster)) ||
        !read_string(file, out->dbname, sizeof(out->dbname)) ||
        !read_string(file, out->encoding, sizeof(out->encoding)))
        return false;
    for (out->cluster = 0; out->cluster < conf->n_clusters; out->cluster++)
        if (strcmp(conf->clusters[out->cluster].name, cluster) == 0)
            return true;
    return false;
}

static bool take_offer(struct hub *h, FILE *file, uint32_t number)
{
    struct channels_source source;
    char channel[CHANNELS_NAME_MAX];
    if (!read_source(&h->proxy->conf->repl, file, &source) ||
        !read_string(file, channel, sizeof(channel)))
        return false;
    str_copy(h->marker, sizeof(h->marker), channel);
    uv_mutex_lock(&h->lock);
    if (h->kept_from == UINT64_MAX)
        h->kept_from = h->backlog.head;
    uv_mutex_unlock(&h->lock);
    do {
        if (!hub_want(h, &source, channel, 0))
            return false;
    } while (read_string(file, channel, sizeof(channel)));
    if (!feof(file))
        return false;
    manager_channels_mark(h->proxy->manager, &source, h->marker, number);
    return true;
}

void hub_take_offer(struct hub *h, int fd, uint32_t number)
{
    FILE *file = fdopen(fd, "r");
    if (!file || !take_offer(h, file, number))
        log_warning("listen.failed", "cannot listen on the channels of the old process, which "
                                     "keeps their listeners until stop_timeout");
    if (file)
        (void)fclose(file);
    else
        close(fd);
}

static void pass_by(struct worker *, struct table *)
{
}

static void on_all_arrived(void *arg, struct table *t)
{
    struct hub *h = arg;
    struct wish *wish, *next;
    table_free(t);
    if (h->proxy->stopping)
        return;
    uv_mutex_lock(&h->lock);
    h->kept_from = UINT64_MAX;
    uv_mutex_unlock(&h->lock);
    HASH_ITER(hh, h->all, wish, next)
    {
        /* The markers of this process's own successor may have begun. */
        if (h->successor_fd >= 0 && strcmp(wish->channel, h->marker) == 0)
            continue;
        wish->for_restart = false;
        hub_review(h, wish);
    }
}

/* A worker answers only after it has taken up its arrivals, and asked for their channels. */
void hub_end_offers(struct hub *h)
{
    static const char *const columns[] = {"none"};
    proxy_gather(h->proxy, columns, 1, pass_by, on_all_arrived, h);
}
