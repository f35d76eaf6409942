/* Text files as people save them: UTF-8, perhaps with a byte-order mark. */
#ifndef TANIST_BASE_TEXT_FILE_H
#define TANIST_BASE_TEXT_FILE_H

#include <stdio.h>

#include "err.h"
#include "str.h"

/* Reads a stream of which nothing has been read, to its end. Returns the owned text with a NUL after
 * its *n bytes, or NULL with errno set: EFBIG if there are more than `max`. No other copy stays in
 * memory, so the caller can wipe a secret. */
char *text_file_read(FILE *in, size_t max, size_t *n) MUST_CHECK;

/* Does the same, and also refuses what text_file_fault refuses. On failure e has a message that
 * names `path`. Pass the result of fopen unchecked: NULL gives ERR_NOTFOUND with errno's text. */
char *text_file_load(FILE *in, const char *path, size_t max, size_t *n, struct err *e) MUST_CHECK;

/* Returns the length of the byte-order mark that begins the text, or 0. */
size_t text_file_mark(struct slice text);

/* Returns NULL, or why the bytes are no text in UTF-8 or a code page, and what to do. */
const char *text_file_fault(struct slice text);

#endif
