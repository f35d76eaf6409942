#include "cli_text.h"

#include <stdarg.h>
#include <stdlib.h>

#ifndef __GLIBC__
FILE *cli_text_stderr;
#endif

void cli_text_put(struct slice text, enum cli_text_form form, FILE *out)
{
    /* Collected first, as stderr has no buffer: a message stays one write. */
    char chunk[1024];
    struct strbuf b;
    strbuf_init(&b, chunk, sizeof(chunk));
    for (size_t i = 0; i < text.n;) {
        const char *p = text.p + i;
        const size_t len = str_utf8_len(p, text.n - i);
        if (form == CLI_TEXT_JSON && str_is_control(p, len))
            strbuf_add_json_char(&b, p, len);
        else if (form == CLI_TEXT_TSV && *p == '\\')
            strbuf_adds(&b, "\\\\");
        else if (form == CLI_TEXT_LINES && (*p == '\n' || *p == '\t'))
            strbuf_addc(&b, *p);
        else
            strbuf_add_visible_char(&b, p, len);
        i += len ? len : 1;
        if (i == text.n || b.n + STR_ESCAPED_MAX >= b.cap) {
            (void)fwrite(b.p, 1, b.n, out);
            strbuf_reset(&b);
        }
    }
}

static int escaped_width(const char *p, size_t len)
{
    char escaped[STR_ESCAPED_MAX + 1];
    struct strbuf b;
    strbuf_init(&b, escaped, sizeof(escaped));
    strbuf_add_visible_char(&b, p, len);
    return (int)b.n;
}

int cli_text_width(struct slice text)
{
    int width = 0;
    for (size_t i = 0; i < text.n;) {
        const size_t len = str_utf8_len(text.p + i, text.n - i);
        width += str_is_control(text.p + i, len) ? escaped_width(text.p + i, len) : 1;
        i += len ? len : 1;
    }
    return width;
}

void cli_text_printf(FILE *out, const char *fmt, ...)
{
    char *text = NULL;
    va_list ap;
    va_start(ap, fmt);
    const int n = vasprintf(&text, fmt, ap);
    va_end(ap);
    if (n < 0)
        return;
    cli_text_put((struct slice){text, (size_t)n}, CLI_TEXT_LINES, out);
    free(text);
}

static ssize_t write_escaped(void *real, const char *p, size_t n)
{
    cli_text_put((struct slice){p, n}, CLI_TEXT_LINES, real);
    return (ssize_t)n;
}

void cli_text_guard_stderr(void)
{
    FILE *guard = fopencookie(stderr, "w", (cookie_io_functions_t){.write = write_escaped});
    if (!guard)
        return;
    (void)setvbuf(guard, NULL, _IONBF, 0);
#ifdef __GLIBC__
    /* glibc documents the standard streams as variables that a program may set. */
    stderr = guard;
#else
    cli_text_stderr = guard;
#endif
}
