#include "journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/statefile.h"
#include "replication/base/str.h"
#include "replication/core/coordination/lines.h"
#include "replication/core/decide/history.h"
#include "replication/core/decide/planned.h"

enum { JOURNAL_PATH_MAX = 1024, JOURNAL_FORMAT = 1 };

/* FNV-1a: enough to notice a torn or edited file, which rename makes unlikely already. */
static uint64_t checksum(const char *p, size_t n)
{
    return fnv64((struct slice){p, n});
}

/* A line for each configuration, one for each member after it. */
static void encode_record(struct strbuf *b, const char *what, const struct quorum_record *r)
{
    if (!r->n)
        return;
    strbuf_addf(b, "%s_secret %llu\n", what, (unsigned long long)r->secret);
    for (int i = 0; i < r->n; i++) {
        strbuf_addf(b, "%s_config %d\n", what, r->c[i].k);
        for (int j = 0; j < r->c[i].n; j++)
            strbuf_addf(b, "%s_member %s\n", what, r->c[i].members[j]);
    }
}

/* Names come from the configuration and may hold spaces: a value is the rest of its line, and names have no newline
 * (repl_conf_check). */
int journal_encode(const struct journal_record *r, char *out, size_t cap, struct err *e)
{
    struct strbuf b;
    const struct decide_memory *m = &r->memory;
    strbuf_init(&b, out, cap);
    strbuf_addf(&b, "tanist-journal %d\n", JOURNAL_FORMAT);
    strbuf_addf(&b, "cluster %s\n", r->cluster);
    strbuf_addf(&b, "epoch %llu\n", (unsigned long long)m->epoch);
    strbuf_addf(&b, "version %llu\n", (unsigned long long)r->version_reserved);
    strbuf_addf(&b, "system_identifier %llu\n", (unsigned long long)m->system_identifier);
    strbuf_addf(&b, "timeline %u\n", m->timeline);
    /* Format 1 has no key for admitted_lsn, which is the first of two values of writer_lsn. */
    if (m->admitted_lsn)
        strbuf_addf(&b, "writer_lsn %llu\n", (unsigned long long)m->admitted_lsn);
    strbuf_addf(&b, "writer_lsn %llu\n", (unsigned long long)m->writer_lsn);
    strbuf_addf(&b, "writer %s\n", m->writer);
    strbuf_addf(&b, "target %s\n", m->target);
    strbuf_addf(&b, "fenced %s\n", m->fenced);
    if (m->demoted[0])
        strbuf_addf(&b, "demoted %s\n", m->demoted);
    strbuf_addf(&b, "step %d\n", m->step);
    strbuf_addf(&b, "kind %d\n", m->kind);
    /* As above, a repeated key takes the place of a new one. */
    if (m->judged_start && m->judged_start != m->writer_start)
        strbuf_addf(&b, "writer_start %llu\n", (unsigned long long)m->judged_start);
    strbuf_addf(&b, "writer_start %llu\n", (unsigned long long)m->writer_start);
    encode_record(&b, "quorum", &m->quorum);
    encode_record(&b, "plan", &m->plan);
    for (int i = 0; i < m->n_marks; i++) {
        if (m->marks[i].timeline)
            strbuf_addf(&b, "marked_timeline %u\n", m->marks[i].timeline);
        strbuf_addf(&b, "marked_lsn %llu\nmarked_as %s\nmarked %s\n",
                    (unsigned long long)m->marks[i].lsn, history_name(m->marks[i].history),
                    m->marks[i].node);
    }
    strbuf_addf(&b, "maintenance %u\n", r->maintenance);
    if (r->mark.generation)
        strbuf_addf(&b, "reign %llu\nrevision %llu\n", (unsigned long long)r->mark.generation,
                    (unsigned long long)r->mark.revision);
    location_write(&r->location, &b);
    if (r->planned)
        strbuf_addf(&b, "planned %d\n", r->planned);
    /* As above, a repeated key takes the place of a new one. */
    if (r->switchover_at && r->switchover_accepts_loss)
        strbuf_addf(&b, "switchover_at %llu\n", (unsigned long long)r->switchover_at);
    if (r->switchover_at)
        strbuf_addf(&b, "switchover_at %llu\nswitchover_to %s\n",
                    (unsigned long long)r->switchover_at, r->switchover_to);
    for (int i = 0; i < r->n_drained; i++)
        strbuf_addf(&b, "drained %s\n", r->drained[i]);
    for (int i = 0; i < r->n_followers; i++)
        strbuf_addf(&b, "follower_lsn %llu\nfollower %s\n", (unsigned long long)r->followers[i].lsn,
                    r->followers[i].name);
    strbuf_addf(&b, "end %016llx\n", (unsigned long long)checksum(b.p, b.n));
    if (b.truncated)
        return err_set(e, ERR_LIMIT, "journal record of cluster %s is too long", r->cluster);
    return (int)b.n;
}

static void set_switchover_time(struct journal_record *r, uint64_t at)
{
    r->switchover_accepts_loss = r->switchover_at != 0;
    r->switchover_at = (int64_t)at;
}

static void set_writer_start(struct decide_memory *m, uint64_t start)
{
    m->judged_start = m->writer_start;
    m->writer_start = (int64_t)start;
}

static bool set_number(struct journal_record *r, struct slice key, uint64_t n)
{
    struct decide_memory *m = &r->memory;
    if (slice_eq(key, "epoch"))
        m->epoch = n;
    else if (slice_eq(key, "version"))
        r->version_reserved = n;
    else if (slice_eq(key, "system_identifier"))
        m->system_identifier = n;
    else if (slice_eq(key, "timeline"))
        m->timeline = (uint32_t)n;
    else if (slice_eq(key, "writer_lsn"))
        decide_raise_lsn(m, n);
    else if (slice_eq(key, "step") && n < 64)
        m->step = (int)n;
    else if (slice_eq(key, "kind") && n < 64)
        m->kind = (int)n;
    else if (slice_eq(key, "writer_start"))
        set_writer_start(m, n);
    else if (slice_eq(key, "follower_lsn") && r->n_followers < TOPO_NODES_MAX)
        r->followers[r->n_followers].lsn = n;
    else if (slice_eq(key, "marked_lsn") && m->n_marks < TOPO_NODES_MAX)
        m->marks[m->n_marks].lsn = n;
    else if (slice_eq(key, "marked_timeline") && m->n_marks < TOPO_NODES_MAX)
        m->marks[m->n_marks].timeline = (uint32_t)n;
    else if (slice_eq(key, "switchover_at"))
        set_switchover_time(r, n);
    else if (slice_eq(key, "planned") && n < PLANNED_NR)
        r->planned = (int)n;
    else if (slice_eq(key, "reign"))
        r->mark.generation = n;
    else if (slice_eq(key, "revision"))
        r->mark.revision = (int64_t)n;
    else if (slice_eq(key, "maintenance"))
        r->maintenance = n > (MAINTENANCE_ON | MAINTENANCE_HOLD) ? MAINTENANCE_ON : (unsigned)n;
    else
        return false;
    return true;
}

static bool set_record(struct quorum_record *r, const char *key, const char *value)
{
    uint64_t n = 0;
    if (!strcmp(key, "member")) {
        struct quorum_config *c = r->n ? &r->c[r->n - 1] : NULL;
        return c && c->n < QUORUM_MEMBERS_MAX && str_copy(c->members[c->n++], TOPO_NAME_MAX, value);
    }
    if (!str_to_u64(value, &n))
        return false;
    if (!strcmp(key, "secret"))
        r->secret = n;
    else if (!strcmp(key, "config") && r->n < QUORUM_CONFIGS_MAX && n <= QUORUM_MEMBERS_MAX)
        r->c[r->n++].k = (int)n;
    else
        return false;
    return true;
}

/* "quorum_secret" -> "secret" of the record that it belongs to. */
static bool set_quorum(struct journal_record *r, struct slice key, const char *value, bool *good)
{
    static const char *const prefixes[] = {"quorum_", "plan_"};
    struct quorum_record *const records[] = {&r->memory.quorum, &r->memory.plan};
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        char rest[16];
        const size_t n = strlen(prefixes[i]);
        if (key.n <= n || key.n - n >= sizeof(rest) || memcmp(key.p, prefixes[i], n) != 0)
            continue;
        memcpy(rest, key.p + n, key.n - n);
        rest[key.n - n] = '\0';
        *good = set_record(records[i], rest, value);
        return true;
    }
    return false;
}

/* The node's name comes last, and completes a mark. */
static bool set_mark(struct decide_memory *m, struct slice key, const char *value)
{
    if (m->n_marks == TOPO_NODES_MAX)
        return false;
    struct history_mark *mark = &m->marks[m->n_marks];
    if (slice_eq(key, "marked_as"))
        mark->history = history_of_name(value);
    else if (str_copy(mark->node, sizeof(mark->node), value))
        m->n_marks++;
    else
        return false;
    return mark_row(mark->history)->end != MARK_END_NONE;
}

/* Unknown keys are an error: a newer program wrote them, and to forget what it meant could be unsafe. */
static bool set_field(struct journal_record *r, struct slice key, const char *value)
{
    uint64_t n = 0;
    if (slice_eq(key, "cluster"))
        return str_copy(r->cluster, sizeof(r->cluster), value);
    if (slice_eq(key, "writer"))
        return str_copy(r->memory.writer, sizeof(r->memory.writer), value);
    if (slice_eq(key, "target"))
        return str_copy(r->memory.target, sizeof(r->memory.target), value);
    if (slice_eq(key, "fenced"))
        return str_copy(r->memory.fenced, sizeof(r->memory.fenced), value);
    if (slice_eq(key, "demoted"))
        return str_copy(r->memory.demoted, sizeof(r->memory.demoted), value);
    if (slice_eq(key, "switchover_to"))
        return str_copy(r->switchover_to, sizeof(r->switchover_to), value);
    if (slice_eq(key, "drained"))
        return r->n_drained < TOPO_NODES_MAX &&
               str_copy(r->drained[r->n_drained++], TOPO_NAME_MAX, value);
    if (slice_eq(key, "follower"))
        return r->n_followers < TOPO_NODES_MAX &&
               str_copy(r->followers[r->n_followers++].name, TOPO_NAME_MAX, value);
    if (slice_eq(key, "marked_as") || slice_eq(key, "marked"))
        return set_mark(&r->memory, key, value);
    bool good = false;
    if (set_quorum(r, key, value, &good))
        return good;
    return str_to_u64(value, &n) && set_number(r, key, n);
}

int journal_decode(const char *text, size_t n, struct journal_record *out, struct err *e)
{
    struct slice rest = {text, n};
    struct line l;
    char expect[32];
    *out = (struct journal_record){0};
    if (!line_next(&rest, &l) || strcmp(l.key, "tanist-journal") != 0)
        return err_set(e, ERR_PROTO, "this is not a journal");
    snprintf(expect, sizeof(expect), "%d", JOURNAL_FORMAT);
    if (strcmp(l.value, expect) != 0)
        return err_set(e, ERR_PROTO, "journal format %s is not known to this version", l.value);
    for (;;) {
        const char *at = rest.p;
        if (!line_next(&rest, &l))
            return err_set(e, ERR_PROTO, "the journal ends in the middle");
        if (strcmp(l.key, "end") == 0) {
            snprintf(expect, sizeof(expect), "%016llx",
                     (unsigned long long)checksum(text, (size_t)(at - text)));
            if (strcmp(l.value, expect) != 0 || rest.n > 0)
                return err_set(e, ERR_PROTO, "the journal's checksum does not match");
            return 0;
        }
        if (!set_field(out, slice_of(l.key), l.value) && !location_read_line(&l, &out->location))
            return err_set(e, ERR_PROTO, "the journal has a line that is not understood: %.100s",
                           l.key);
    }
}

static int path_of(const char *dir, const char *cluster, char out[JOURNAL_PATH_MAX], struct err *e)
{
    const int n = snprintf(out, JOURNAL_PATH_MAX, "%s/%s.journal", dir, cluster);
    if (n < 0 || n >= JOURNAL_PATH_MAX)
        return err_set(e, ERR_LIMIT, "state_dir is too long a path");
    return 0;
}

int journal_load(const char *dir, const char *cluster, struct journal_record *out, struct err *e)
{
    char path[JOURNAL_PATH_MAX], text[JOURNAL_TEXT_MAX];
    int rc = path_of(dir, cluster, path, e);
    if (rc < 0)
        return rc;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? err_set(e, ERR_NOTFOUND, "no journal yet")
                               : statefile_error(dir, path, errno, e);
    size_t n = 0;
    ssize_t got;
    while (n < sizeof(text) && (got = read(fd, text + n, sizeof(text) - n)) != 0) {
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0) {
            rc = err_errno(e, errno, "%s", path);
            close(fd);
            return rc;
        }
        n += (size_t)got;
    }
    close(fd);
    rc = journal_decode(text, n, out, e);
    if (rc < 0)
        return err_wrap(e, "%s", path);
    if (strcmp(out->cluster, cluster) != 0)
        return err_set(e, ERR_PROTO, "%s belongs to cluster %s", path, out->cluster);
    return 0;
}

int journal_store(const char *dir, const struct journal_record *r, struct err *e)
{
    char path[JOURNAL_PATH_MAX], text[JOURNAL_TEXT_MAX];
    const int rc = path_of(dir, r->cluster, path, e);
    const int n = rc == 0 ? journal_encode(r, text, sizeof(text), e) : rc;
    return n < 0 ? n : statefile_replace(dir, path, (struct slice){text, (size_t)n}, e);
}
