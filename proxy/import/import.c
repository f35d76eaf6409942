#include "import.h"

#include <stdlib.h>
#include <string.h>

#include "draft.h"
#include "source.h"

static const struct {
    const char *name, *include;
    void (*read)(struct draft *d, const struct source *s);
    /* The program decides who may log in from where, and the servers know only its address. */
    bool has_own_rules;
} programs[] = {
    {"pgbouncer", "%include", import_bouncer, true},
    {"pgpool", "include", import_pgpool, true},
    {"haproxy", NULL, import_haproxy, false},
};

static void keep_own_rules(struct draft *d)
{
    if (draft_get(d, "auth", "auth_hba_file"))
        return;
    draft_comment(d, "auth",
                  "As before, the servers' pg_hba.conf does not see the clients' addresses. Remove "
                  "auth_hba to apply it to them.");
    (void)draft_set(d, "auth", "auth_hba", "off", NULL);
}

/* Returns the file that is made from `path`, or the notes alone if path is NULL. NULL without
 * memory. */
static char *print_to_memory(const struct draft *d, const char *path)
{
    char *text = NULL;
    size_t n = 0;
    FILE *out = open_memstream(&text, &n);
    if (!out)
        return NULL;
    if (path)
        draft_print(d, path, out);
    else
        draft_print_notes(d, out);
    if (fclose(out) == 0)
        return text;
    free(text);
    return NULL;
}

static int print_result(const struct draft *d, const char *path, struct import_result *out,
                        struct err *e)
{
    *out = (struct import_result){print_to_memory(d, path), print_to_memory(d, NULL)};
    if (out->text && out->notes)
        return 0;
    free(out->text);
    free(out->notes);
    return err_set(e, ERR_NOMEM, "out of memory");
}

int import_file(const char *program, const char *path, struct import_result *out, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(programs); i++) {
        if (strcmp(programs[i].name, program) != 0)
            continue;
        struct source s = {.include = programs[i].include};
        struct draft *d = draft_new();
        int rc = d ? source_read(&s, path, e) : err_set(e, ERR_NOMEM, "out of memory");
        if (rc == 0) {
            programs[i].read(d, &s);
            if (programs[i].has_own_rules)
                keep_own_rules(d);
            rc = draft_check(d, e);
        }
        if (rc == 0)
            rc = print_result(d, path, out, e);
        draft_free(d);
        source_free(&s);
        return rc;
    }
    return err_set(e, ERR_INVALID, "\"%.40s\" is not known: choose pgbouncer, pgpool or haproxy",
                   program);
}
