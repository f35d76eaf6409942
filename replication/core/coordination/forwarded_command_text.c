#include <string.h>

#include "replication/base/str.h"
#include "forwarded_command.h"
#include "lines.h"

static const char *const states[FORWARDED_COMMAND_STATE_NR] = {[FORWARDED_COMMAND_FREE] = "free",
                                                               [FORWARDED_COMMAND_ASKED] = "asked",
                                                               [FORWARDED_COMMAND_TAKEN] = "taken",
                                                               [FORWARDED_COMMAND_ANSWERED] =
                                                                   "answered"};

void forwarded_command_write(const struct forwarded_command *d, struct strbuf *b)
{
    strbuf_addf(b, "command %s\nasker %llu\nnumber %llu\ntaker %llu\nwhat %s\n", states[d->state],
                (unsigned long long)d->asker, (unsigned long long)d->number,
                (unsigned long long)d->taker, d->what);
    strbuf_addf(b, "code %d\nerror %s\nreport 1\n%s", -d->code, d->error, d->report);
}

static bool read_state(const struct line *l, enum forwarded_command_state *out)
{
    for (enum forwarded_command_state s = FORWARDED_COMMAND_FREE; s < FORWARDED_COMMAND_STATE_NR;
         s++)
        if (strcmp(l->key, "command") == 0 && strcmp(l->value, states[s]) == 0)
            *out = s;
    return *out != 0;
}

bool forwarded_command_read(const char *text, struct forwarded_command *out)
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
