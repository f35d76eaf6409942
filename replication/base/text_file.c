#include "text_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

char *text_file_read(FILE *in, size_t max, size_t *n)
{
    /* A pipe has no size, and realloc() would leave copies. Pages that stay untouched cost nothing. */
    char *text = malloc(max + 1);
    if (!text)
        return NULL;
    (void)setvbuf(in, NULL, _IONBF, 0);
    *n = fread(text, 1, max + 1, in);
    if (!ferror(in) && *n <= max) {
        text[*n] = '\0';
        return text;
    }
    const int failure = ferror(in) ? errno : EFBIG;
    explicit_bzero(text, *n);
    free(text);
    errno = failure;
    return NULL;
}

char *text_file_load(FILE *in, const char *path, size_t max, size_t *n, struct err *e)
{
    char *text = in ? text_file_read(in, max, n) : NULL;
    if (!text) {
        if (errno == EFBIG)
            err_set(e, ERR_LIMIT, "\"%.150s\" is larger than %zu MB", path, max >> 20);
        else
            err_set(e, in ? ERR_IO : ERR_NOTFOUND, "cannot read \"%.150s\": %s", path,
                    strerror(errno));
        return NULL;
    }
    const char *fault = text_file_fault((struct slice){text, *n});
    if (!fault)
        return text;
    err_set(e, ERR_INVALID, "cannot read \"%.150s\": %s", path, fault);
    explicit_bzero(text, *n);
    free(text);
    return NULL;
}

size_t text_file_mark(struct slice text)
{
    static const char mark[] = "\xef\xbb\xbf";
    return slice_starts(text, mark) ? strlen(mark) : 0;
}

const char *text_file_fault(struct slice text)
{
    return text.n && memchr(text.p, '\0', text.n)
               ? "the file has a zero byte, like one in UTF-16: save it as UTF-8"
               : NULL;
}
