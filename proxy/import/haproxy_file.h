/* haproxy.cfg as sections with lines of words, and what a section inherits from `defaults`.
 * Allocates; one thread. */
#ifndef TANIST_PROXY_IMPORT_HAPROXY_FILE_H
#define TANIST_PROXY_IMPORT_HAPROXY_FILE_H

struct draft;
struct nodes_server;
struct source;
struct source_line;

enum { HAPROXY_SECTIONS_MAX = 512 };

struct haproxy_line {
    const struct source_line *at;
    /* n words, each with a NUL behind it. */
    char *words;
    int n;
};

enum haproxy_kind {
    HAPROXY_OTHER = 1,
    HAPROXY_GLOBAL,
    HAPROXY_DEFAULTS,
    HAPROXY_FRONTEND,
    HAPROXY_BACKEND,
    HAPROXY_LISTEN
};

struct haproxy_section {
    enum haproxy_kind kind;
    const char *name;
    /* The first line is the title. */
    const struct haproxy_line *lines, *end;
    /* The section that this one inherits from, or NULL. */
    const struct haproxy_section *defaults;
};

struct haproxy_file {
    struct haproxy_line *lines;
    int n_lines;
    struct haproxy_section sections[HAPROXY_SECTIONS_MAX];
    int n;
};

/* Fills the zeroed *f, which borrows from s. Faults of the file go to the draft. */
void haproxy_file_init(struct haproxy_file *f, const struct source *s, struct draft *d);
/* Frees the lines. */
void haproxy_file_fini(struct haproxy_file *f);

/* Returns the i-th word, or "" if there is none or the line is NULL. */
const char *haproxy_word(const struct haproxy_line *l, int i);
/* Does the line begin with these words, which are separated by one blank? */
bool haproxy_starts(const struct haproxy_line *l, const char *words);
/* Returns the word behind `keyword` ("" at the end of the line), or NULL without the keyword. */
const char *haproxy_argument(const struct haproxy_line *l, const char *keyword);
/* Returns the last line that begins with the words, of the section or else of its defaults. NULL
 * if there is none, or if "no" turns it off. */
const struct haproxy_line *haproxy_find(const struct haproxy_section *s, const char *words);
/* Like haproxy_find(), in the sections `global`. */
const struct haproxy_line *haproxy_find_global(const struct haproxy_file *f, const char *words);
/* Like haproxy_argument() for a `server` line of s, with the values of `default-server`. */
const char *haproxy_server_option(const struct haproxy_section *s,
                                  const struct haproxy_line *server, const char *keyword);
/* Splits "host:port", "[v6]:port", "v6:port", ":port" and "ipv4@host:port". */
void haproxy_split_address(const char *text, struct nodes_server *out);

/* A certificate or key that a line names, and the setting that it becomes. */
struct haproxy_tls_file {
    const char *section, *setting, *path;
    const struct haproxy_line *line;
};
/* Sets it in the draft. A relative path begins at ca-base or crt-base, and a key may be in a file
 * PATH.key beside its certificate. */
void haproxy_set_file(const struct haproxy_file *f, struct haproxy_tls_file file, struct draft *d);

#endif
