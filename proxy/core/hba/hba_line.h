/* The meaning of one line that is split into words, be it from a file or from a view. For the files of this folder. */
#ifndef TANIST_CORE_HBA_LINE_H
#define TANIST_CORE_HBA_LINE_H

#include "replication/base/err.h"
#include "replication/base/str.h"
#include "hba.h"

enum { HBA_WORDS_MAX = 100000 };

enum hba_quoting { HBA_UNQUOTED, HBA_QUOTED, HBA_MAYBE_QUOTED };

struct hba_word {
    char *text; /* owned; it may be a secret */
    enum hba_quoting quoting;
    int field; /* the words of one list have the same number */
    int line, column;
};

/* Zeroed but for file and line when empty. */
struct hba_line {
    const char *file;
    int line;
    int server_version; /* 0: the line is from a file */
    struct hba_word *words;
    int n, cap;
    const struct hba_word
        *culprit; /* after an error of hba_line_add_*(): the word that it is about */
};

/* Appends a word and takes its text, also on error. A text of NULL is a failed allocation. */
int hba_line_push(struct hba_line *l, struct hba_word word, struct err *e) MUST_CHECK;
/* Wipes and frees the words. */
void hba_line_fini(struct hba_line *l);

/* Each appends a line that has words to the set. ERR_INVALID: PostgreSQL would not load it. The error quotes no word, because in a
 * malformed line any of them may be a password. */
int hba_line_add_rule(struct hba *h, struct hba_line *l, struct err *e) MUST_CHECK;
int hba_line_add_mapping(struct hba *h, struct hba_line *l, struct err *e) MUST_CHECK;

/* As hba_address_parse(), but ::ffff:10.0.0.1 stays IPv6, as it does in a rule of PostgreSQL. */
bool hba_address_read(struct slice text, struct hba_address *out) MUST_CHECK;

#endif
