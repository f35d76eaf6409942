#include <string.h>

#include "replication/base/str.h"
#include "errand.h"
#include "lines.h"

static const char *const states[ERRAND_STATE_NR] = {[ERRAND_FREE] = "free",
                                                    [ERRAND_ASKED] = "asked",
                                                    [ERRAND_TAKEN] = "taken",
                                                    [ERRAND_ANSWERED] = "answered"};

void errand_write(const struct errand *d, struct strbuf *b)
{
    strbuf_addf(b, "command %s\nasker %llu\nnumber %llu\ntaker %llu\nwhat %s\n", states[d->state],
                (unsigned long long)d->asker, (unsigned long long)d->number,
                (unsigned long long)d->taker, d->what);
    strbuf_addf(b, "code %d\nerror %s\nreport 1\n%s", -d->code, d->error, d->report);
}

static bool read_state(const struct line *l, enum errand_state *out)
{
    for (enum errand_state s = ERRAND_FREE; s < ERRAND_STATE_NR; s++)
        if (strcmp(l->key, "command") == 0 && strcmp(l->value, states[s]) == 0)
            *out = s;
    return *out != 0;
}

bool errand_read(const char *text, struct errand *out)
{
    struct slice rest = slice_of(text);
    struct line l;
    uint64_t code = 0, more = 0;
    memset(out, 0, sizeof(*out));
    if (!line_next(&rest, &l) || !read_state(&l, &out->state))
        return false;
    while (line_next(&rest, &l)) {
        if (line_u64(&l, "report", &more)) {
            out->code = -(int)code;
            return str_copy(out->report, sizeof(out->report), rest.p);
        }
        if (!line_u64(&l, "asker", &out->asker) && !line_u64(&l, "number", &out->number) &&
            !line_u64(&l, "taker", &out->taker) &&
            !line_text(&l, "what", out->what, sizeof(out->what)) &&
            !(line_u64(&l, "code", &code) && code < 100) &&
            !line_text(&l, "error", out->error, sizeof(out->error)))
            return false;
    }
    return false;
}
