#include "login_error.h"

#include <string.h>

#include "str.h"

enum { SQLSTATE_LEN = 5 };

/* In "FATAL:  57P03: ..." the place of the SQLSTATE; the severity may be in any language. */
static const char *state_in(const char *line, const char *end)
{
    for (const char *p = line; end - p >= 3 + SQLSTATE_LEN + 2; p++) {
        if (memcmp(p, ":  ", 3) != 0)
            continue;
        p += 3;
        if (strspn(p, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == SQLSTATE_LEN &&
            memcmp(p + SQLSTATE_LEN, ": ", 2) == 0)
            return p;
        return NULL;
    }
    return NULL;
}

void login_error_read(const char *message, struct err *e)
{
    static const char location[] = "LOCATION:  "; /* libpq's own word; nobody asked for it */
    struct strbuf b;
    strbuf_init(&b, e->text, sizeof(e->text));
    e->sqlstate[0] = '\0';
    bool inside = false; /* an error: its location is its last line */
    for (const char *line = message, *end; *line; line = end) {
        end = strchrnul(line, '\n');
        end += *end == '\n';
        if (strncmp(line, location, sizeof(location) - 1) == 0) {
            inside = false;
            continue;
        }
        const char *state = inside ? NULL : state_in(line, end);
        if (state) {
            inside = true;
            strbuf_add(&b, line, (size_t)(state - line));
            line = state + SQLSTATE_LEN + 2;
            if (!e->sqlstate[0] || strncmp(e->sqlstate, "28", 2) == 0) {
                memcpy(e->sqlstate, state, SQLSTATE_LEN);
                e->sqlstate[SQLSTATE_LEN] = '\0';
            }
        }
        strbuf_add(&b, line, (size_t)(end - line));
    }
}
