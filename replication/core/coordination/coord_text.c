#include "coord_text.h"

#include <string.h>

#include "lines.h"
#include "replication/core/decide/minimum_lsn.h"

static bool flag(const struct line *l, const char *key, bool *out)
{
    uint64_t n = 2;
    if (!line_u64(l, key, &n) || n > 1)
        return false;
    *out = n == 1;
    return true;
}

static bool time_of(const struct line *l, const char *key, usec_t *out)
{
    uint64_t n = 0;
    if (!line_u64(l, key, &n) || n > INT64_MAX / 2)
        return false;
    *out = (usec_t)n;
    return true;
}

static void write_reused(const struct reused_lsns *r, struct strbuf *b)
{
    char text[REUSED_LSNS_TEXT_MAX];
    if (!r->timeline)
        return;
    reused_lsns_encode(r, text);
    strbuf_addf(b, "note.reused %s\n", text);
}

/* ---- state ---- */

void coord_write_state(const struct coord_state *s, struct strbuf *b)
{
    strbuf_addf(b, "tanist-state 1\nreign %llu\nterm %llu\nmark %llu\n",
                (unsigned long long)s->generation, (unsigned long long)s->term,
                (unsigned long long)s->mark);
    strbuf_addf(b, "writer %s\nholding %d\n", s->primary, s->holding);
    strbuf_addf(b, "frontier %llu\nreplayed %llu\nrecord 1\n%s", (unsigned long long)s->first_xid,
                (unsigned long long)s->replayed, s->record);
}

bool coord_read_state(const char *text, struct coord_state *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    uint64_t form = 0, more = 0;
    memset(out, 0, sizeof(*out));
    if (!line_next(&rest, &l) || !line_u64(&l, "tanist-state", &form) || form != 1)
        return false;
    while (line_next(&rest, &l)) {
        if (line_u64(&l, "record", &more))
            return more == 1 && str_copy(out->record, sizeof(out->record), rest.p);
        if (!line_u64(&l, "reign", &out->generation) && !line_u64(&l, "term", &out->term) &&
            !line_u64(&l, "mark", &out->mark) &&
            !line_text(&l, "writer", out->primary, sizeof(out->primary)) &&
            !flag(&l, "holding", &out->holding) && !line_u64(&l, "frontier", &out->first_xid) &&
            !line_u64(&l, "replayed", &out->replayed))
            return false;
    }
    return false;
}

/* ---- the leader lease ---- */

void coord_write_leader_lease(const struct coord_leader_lease *o, struct strbuf *b)
{
    strbuf_addf(b, "decider %s\nboot %llu\nterm %llu\nnote.held %lld\nnote.safe %s\n", o->name,
                (unsigned long long)o->boot, (unsigned long long)o->term, (long long)o->held,
                quorum_reason_name(o->safe));
    if (o->lost.at) {
        char text[LOST_COMMITS_TEXT_MAX];
        lost_commits_encode(&o->lost, text);
        strbuf_addf(b, "note.lost %s\n", text);
    }
    if (o->change[0])
        strbuf_addf(b, "note.change %s\n", o->change);
    if (o->minimum.lsn) {
        char text[MINIMUM_LSN_TEXT_MAX];
        minimum_lsn_encode(&o->minimum, text);
        strbuf_addf(b, "note.minimum %s\n", text);
    }
    write_reused(&o->reused, b);
    if (o->forgotten_on)
        strbuf_addf(b, "note.forgotten_on %llu\n", (unsigned long long)o->forgotten_on);
    if (o->collations.serial) {
        char text[COLLATION_RECORD_TEXT_MAX];
        collation_record_encode(&o->collations, text);
        strbuf_addf(b, "note.collations %s\n", text);
    }
}

bool coord_read_leader_lease(const char *text, struct coord_leader_lease *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    memset(out, 0, sizeof(*out));
    out->safe = QUORUM_UNTOLD;
    while (line_next(&rest, &l)) {
        if (strcmp(l.key, "note.safe") == 0)
            out->safe = quorum_reason_of(l.value);
        else if (strcmp(l.key, "note.lost") == 0)
            out->lost = lost_commits_decode(l.value);
        else if (strcmp(l.key, "note.minimum") == 0)
            out->minimum = minimum_lsn_decode(l.value);
        else if (strcmp(l.key, "note.reused") == 0)
            out->reused = reused_lsns_decode(l.value);
        else if (strcmp(l.key, "note.collations") == 0)
            out->collations = collation_record_decode(l.value);
        else if (!line_text(&l, "decider", out->name, sizeof(out->name)) &&
                 !line_u64(&l, "boot", &out->boot) && !line_u64(&l, "term", &out->term) &&
                 !line_text(&l, "note.change", out->change, sizeof(out->change)) &&
                 !time_of(&l, "note.held", &out->held) &&
                 !line_u64(&l, "note.forgotten_on", &out->forgotten_on) && !line_is_note(&l))
            return false;
    }
    return rest.n == 0 && out->term > 0;
}

/* ---- members ---- */

void coord_write_member(const struct coord_member *m, usec_t now, struct strbuf *b)
{
    strbuf_addf(b,
                "member %s\nboot %llu\naddress %s\ndrained %llu\ndecides %d\ndoubts %d\n"
                "note.version %s\n",
                m->name, (unsigned long long)m->boot, m->address, (unsigned long long)m->drained,
                m->decides, m->doubts, m->version);
    if (m->position.lsn)
        strbuf_addf(b, "note.system %llu\nnote.timeline %llu\nnote.lsn %llu\n",
                    (unsigned long long)m->position.system_identifier,
                    (unsigned long long)m->position.timeline, (unsigned long long)m->position.lsn);
    write_reused(&m->reused, b);
    if (m->settings)
        strbuf_addf(b, "note.settings %llu\n", (unsigned long long)m->settings);
    if (m->id)
        strbuf_addf(b, "note.id %llu\n", (unsigned long long)m->id);
    if (m->withdrawn_from)
        strbuf_addf(b, "note.withdrawn %llu\n", (unsigned long long)m->withdrawn_from);
    /* A member of 0.6.0 takes a missing line for agreement, so 0 is written too. */
    if (m->id)
        strbuf_addf(b, "note.roster %llu\n", (unsigned long long)m->roster);
    if (m->secret[0])
        strbuf_addf(b, "note.secret %s\n", m->secret);
    if (m->faults[0])
        strbuf_addf(b, "note.faults %s\n", m->faults);
    if (m->defaults_to_quorum)
        strbuf_adds(b, "note.defaults_to_quorum 1\n");
    if (m->remote)
        strbuf_adds(b, "note.remote 1\n");
    if (m->retired)
        strbuf_adds(b, "note.retired 1\n");
    if (m->difference[0])
        strbuf_addf(b, "note.differs %s\nnote.barred %d\n", m->difference, m->writes_refused);
    if (m->answered_at && m->answered_at <= now)
        strbuf_addf(b, "heard %lld\n", (long long)(now - m->answered_at));
}

static bool read_member_note(const struct line *l, struct coord_member *out)
{
    return line_text(l, "note.version", out->version, sizeof(out->version)) ||
           line_u64(l, "note.system", &out->position.system_identifier) ||
           line_u64(l, "note.timeline", &out->position.timeline) ||
           line_u64(l, "note.lsn", &out->position.lsn) ||
           line_u64(l, "note.settings", &out->settings) || line_u64(l, "note.id", &out->id) ||
           line_u64(l, "note.withdrawn", &out->withdrawn_from) ||
           line_u64(l, "note.roster", &out->roster) ||
           flag(l, "note.defaults_to_quorum", &out->defaults_to_quorum) ||
           line_text(l, "note.secret", out->secret, sizeof(out->secret)) ||
           line_text(l, "note.faults", out->faults, sizeof(out->faults)) ||
           flag(l, "note.retired", &out->retired) || flag(l, "note.remote", &out->remote) ||
           line_text(l, "note.differs", out->difference, sizeof(out->difference)) ||
           flag(l, "note.barred", &out->writes_refused) || line_is_note(l);
}

bool coord_read_member(const char *text, usec_t now, struct coord_member *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    usec_t age = 0;
    memset(out, 0, sizeof(*out));
    while (line_next(&rest, &l)) {
        if (time_of(&l, "heard", &age))
            out->answered_at = now > age ? now - age : 1;
        else if (strcmp(l.key, "note.reused") == 0)
            out->reused = reused_lsns_decode(l.value);
        else if (!line_text(&l, "member", out->name, sizeof(out->name)) &&
                 !line_u64(&l, "boot", &out->boot) &&
                 !line_text(&l, "address", out->address, sizeof(out->address)) &&
                 !line_u64(&l, "drained", &out->drained) && !flag(&l, "decides", &out->decides) &&
                 !flag(&l, "doubts", &out->doubts) && !read_member_note(&l, out))
            return false;
    }
    return rest.n == 0 && out->name[0] && out->boot;
}

/* ---- failsafe mode ---- */

void coord_write_roster(const struct roster *r, struct strbuf *b)
{
    strbuf_addf(b, "mark %llu\nreplaces %llu\n", (unsigned long long)r->mark,
                (unsigned long long)r->replaces);
    for (int i = 0; i < r->n; i++)
        strbuf_addf(b, "member %s\nmember_id %llu\n", r->members[i].name,
                    (unsigned long long)r->members[i].id);
}

static bool read_roster_line(const struct line *l, struct roster *r)
{
    struct roster_member *m = r->n < ROSTER_MAX ? &r->members[r->n] : NULL;
    if (m && line_u64(l, "member_id", &m->id)) {
        r->n++;
        return m->id != 0;
    }
    return (m && line_text(l, "member", m->name, sizeof(m->name))) ||
           line_u64(l, "mark", &r->mark) || line_u64(l, "replaces", &r->replaces) ||
           line_is_note(l);
}

bool coord_read_roster(const char *text, struct roster *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    memset(out, 0, sizeof(*out));
    while (line_next(&rest, &l))
        if (!read_roster_line(&l, out))
            return false;
    return rest.n == 0 && (out->mark || !out->n);
}

/* The generation comes last: a text that lacks its end confirms nothing. */
void coord_write_failsafe(const struct failsafe_record *r, struct strbuf *b)
{
    strbuf_addf(b, "id %020llu\nwithdrawn %d\n", (unsigned long long)r->id, r->withdrawn);
    coord_write_roster(&r->roster, b);
    strbuf_addf(b, "settings %llu\nwriter %s\nreign %llu\n", (unsigned long long)r->settings,
                r->primary, (unsigned long long)r->generation);
}

bool coord_read_failsafe(const char *text, struct failsafe_record *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    memset(out, 0, sizeof(*out));
    while (line_next(&rest, &l))
        if (!line_u64(&l, "id", &out->id) && !flag(&l, "withdrawn", &out->withdrawn) &&
            !line_u64(&l, "settings", &out->settings) && !line_u64(&l, "reign", &out->generation) &&
            !line_text(&l, "writer", out->primary, sizeof(out->primary)) &&
            !read_roster_line(&l, &out->roster))
            return false;
    return rest.n == 0 && out->id;
}
