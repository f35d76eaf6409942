/* Any text as a pg_ident.conf, and as the columns of pg_ident_file_mappings; then names against the map m. Form feeds separate the parts
 * of the input: the file, a system user and a database user. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/hba/hba_file.h"
#include "proxy/core/hba/hba_rows.h"

enum { PART_FILE, PART_SYSTEM_USER, PART_USER, PART_NR };

static int read_text(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    (void)e;
    out->p = strdup(strcmp(path, "main") == 0 ? arg : "alice");
    BUG_ON(!out->p);
    out->n = strlen(out->p);
    return 0;
}

static int list_none(void *arg, const char *path, struct hba_bytes *out, struct err *e)
{
    (void)arg, (void)path, (void)e;
    *out = (struct hba_bytes){0};
    return 0;
}

static void try_names(const struct hba *h, const char *const parts[PART_NR])
{
    const char *const names[] = {parts[PART_USER], "staff"};
    const struct hba_roles roles = {names, 2};
    struct hba_login login = {.user = parts[PART_USER]};
    const struct hba_result without = hba_map_user(h, "m", parts[PART_SYSTEM_USER], &login);
    login.roles = &roles;
    const struct hba_result with = hba_map_user(h, "m", parts[PART_SYSTEM_USER], &login);
    BUG_ON(with.outcome == HBA_NEEDS_ROLES);
    BUG_ON((with.outcome == HBA_NO_MATCH) != (with.file == NULL));
    BUG_ON((with.outcome == HBA_UNSUPPORTED) != (with.reason != NULL));
    if (without.outcome == HBA_NEEDS_ROLES)
        BUG_ON(!hba_needs_roles(h));
    else
        BUG_ON(with.outcome != without.outcome || with.line != without.line);
}

/* Each line of the text is a row, with tabs between its columns. A row never fails. */
static void try_rows(char *text, const char *const parts[PART_NR])
{
    struct hba *h = hba_new();
    struct err e = {0};
    const struct hba_server server = {.version = strlen(text) % 2 ? 150000 : 180000,
                                      .keyword_roles = "{+staff}"};
    int n = 0;
    for (char *line; (line = strsep(&text, "\n")); n++) {
        struct hba_ident_row row = {.line = n + 1};
        row.map_name = strsep(&line, "\t");
        row.sys_name = strsep(&line, "\t");
        row.pg_username = strsep(&line, "\t");
        BUG_ON(hba_add_ident_row(h, &server, &row, &e) != 0);
    }
    BUG_ON(!hba_mapping_at(h, n - 1) || hba_mapping_at(h, n));
    try_names(h, parts);
    hba_unref(h);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size < 65536 ? strndup(size ? (const char *)data : "", size) : NULL, *rest = text;
    const char *parts[PART_NR];
    struct err e = {0};
    if (!text)
        return 0;
    for (int i = 0; i < PART_NR; i++)
        parts[i] = rest ? strsep(&rest, "\f") : "alice";
    struct hba *h = hba_new();
    if (hba_add_file(h, HBA_FILE_MAPS, "main", &(struct hba_reader){read_text, list_none, text},
                     &e) == 0)
        try_names(h, parts);
    else
        BUG_ON(!e.text[0]);
    hba_unref(h);
    try_rows(text, parts);
    free(text);
    return 0;
}
