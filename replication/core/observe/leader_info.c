#include "leader_info.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* observe.sql and leader_session.sql know this layout: six hexadecimal digits for the term, and six for the random number. */
#define PREFIX "tanist-leader "
enum { HALF_BITS = 24, HALF_MASK = (1 << HALF_BITS) - 1, CLAIM_DIGITS = 12 };
/* One digit of the name has this bit, and the maintenance below it. */
enum { SAFE_BIT = 4 };
enum { CLAIM_END = sizeof(PREFIX) - 1 + CLAIM_DIGITS };

uint64_t leader_info_claim(uint32_t term, uint64_t random)
{
    return (uint64_t)(term < HALF_MASK ? term : HALF_MASK) << HALF_BITS | (random % HALF_MASK + 1);
}

uint32_t leader_info_term(uint64_t claim)
{
    return (uint32_t)(claim >> HALF_BITS);
}

void leader_info_set_host(struct leader_info *l, const char *host)
{
    const size_t n =
        strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    (void)str_copy(l->host, n && n < sizeof(l->host) ? n + 1 : sizeof(l->host),
                   n ? host : "unknown");
}

bool leader_info_same_process(const struct leader_info *a, const struct leader_info *b)
{
    return a->pid == b->pid && strcmp(a->host, b->host) == 0;
}

void leader_info_record(uint64_t claim, char out[LEADER_NAME_MAX])
{
    snprintf(out, LEADER_NAME_MAX, PREFIX "%012llx", (unsigned long long)claim);
}

void leader_info_record_sql(uint64_t claim, char out[LEADER_RECORD_SQL_MAX])
{
    char record[LEADER_NAME_MAX];
    leader_info_record(claim, record);
    const int n =
        snprintf(out, LEADER_RECORD_SQL_MAX,
                 "DO $$ BEGIN "
                 "IF NOT EXISTS (SELECT FROM pg_db_role_setting d, unnest(d.setconfig) x "
                 "WHERE d.setrole = to_regrole(quote_ident(session_user)) "
                 "AND starts_with(x, 'application_name=" PREFIX "') "
                 "AND substr(x, 18) COLLATE \"C\" >= '%.*s') THEN "
                 "ALTER ROLE SESSION_USER IN DATABASE template0 SET application_name = '%s'; "
                 "END IF; END $$; SELECT 1",
                 CLAIM_END - CLAIM_DIGITS / 2, record, record);
    BUG_ON(n < 0 || n >= LEADER_RECORD_SQL_MAX);
}

uint64_t leader_info_parse_record(const char *text)
{
    if (!text || !slice_starts(slice_of(text), PREFIX) ||
        strspn(text + strlen(PREFIX), "0123456789abcdef") != CLAIM_DIGITS)
        return 0;
    return strtoull(text + strlen(PREFIX), NULL, 16);
}

void leader_info_name(const struct leader_info *l, char out[LEADER_NAME_MAX])
{
    leader_info_record(l->claim, out);
    const int n =
        snprintf(out + CLAIM_END, LEADER_NAME_MAX - CLAIM_END, " %c%u %u %s", (char)l->activity,
                 l->maintenance | (l->safe ? SAFE_BIT : 0), (unsigned)l->pid, l->host);
    BUG_ON(n < 0 || n >= LEADER_NAME_MAX - CLAIM_END);
}

struct leader_info leader_info_parse(const char *text)
{
    struct leader_info l = {.claim = leader_info_parse_record(text)};
    char activity[2], digit[2], pid[8];
    static_assert(sizeof(l.host) == 26 && sizeof(l.addr) == 48, "the widths in the format");
    if (!l.claim || sscanf(text + CLAIM_END, " %1[shc]%1[0-9] %7[0-9] %25s %47s", activity, digit,
                           pid, l.host, l.addr) < 4)
        return (struct leader_info){0};
    l.activity = (enum leader_activity)activity[0];
    const unsigned flags = (unsigned)(digit[0] - '0');
    l.maintenance = flags % SAFE_BIT;
    l.safe = flags & SAFE_BIT;
    l.pid = (uint32_t)strtoul(pid, NULL, 10);
    return l;
}
