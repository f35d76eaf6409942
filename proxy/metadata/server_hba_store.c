/* The file has a line for each cell: its hexadecimal text, or a dash for NULL. */
#include "server_hba_store.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/statefile.h"
#include "replication/base/table.h"
#include "server_hba_sql.h"

static const char null_cell[] = "-";

static bool path_of(const char *state_dir, const char *cluster, char out[PATH_MAX])
{
    return *state_dir && snprintf(out, PATH_MAX, "%s/%s.hba", state_dir, cluster) < PATH_MAX;
}

void server_hba_store(const char *state_dir, const char *cluster, const struct table *rows)
{
    char path[PATH_MAX], *text = NULL;
    size_t n = 0;
    struct err e = {0};
    FILE *out = path_of(state_dir, cluster, path) ? open_memstream(&text, &n) : NULL;
    if (!out)
        return;
    for (int row = 0; row < table_n_rows(rows); row++)
        for (int column = 0; column < SERVER_HBA_COLUMNS; column++) {
            const char *cell = table_get(rows, row, column);
            fprintf(out, "%s\n", cell ? cell : null_cell);
        }
    if (fclose(out) == 0)
        (void)!statefile_replace(state_dir, path, (struct slice){text, n}, &e);
    free(text);
}

static FILE *open_stored(const char *path)
{
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return NULL;
    const bool fits = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= TABLE_BYTES_MAX;
    FILE *in = fits ? fdopen(fd, "r") : NULL;
    if (!in)
        close(fd);
    return in;
}

struct table *server_hba_stored(const char *state_dir, const char *cluster)
{
    static const char *const names[SERVER_HBA_COLUMNS] = {"", "", "", "", "", "", "", "", "", ""};
    char path[PATH_MAX], *line = NULL;
    size_t room = 0;
    FILE *in = path_of(state_dir, cluster, path) ? open_stored(path) : NULL;
    if (!in)
        return NULL;
    struct table *t = table_new(names, SERVER_HBA_COLUMNS);
    while (t && getline(&line, &room, in) > 0) {
        line[strcspn(line, "\n")] = '\0';
        table_cell(t, strcmp(line, null_cell) == 0 ? NULL : line);
    }
    if (!feof(in)) {
        table_free(t);
        t = NULL;
    }
    free(line);
    fclose(in);
    return t;
}
