/* A program that prints what replication/core/wal finds in a folder of WAL segments, for tests/t/345_wal_parser.t.
 *
 *   wal records|commits|speed FOLDER FROM TO PAGE_BYTES SEGMENT_BYTES NEXT_XID
 *
 * Positions are decimal numbers on timeline 1. The input is cut at random, except for `speed`. */
#include "replication/base/prng.h"
#include "replication/core/wal/wal_parser.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { MESSAGE_BYTES_MAX = 128 * 1024 }; /* that of a WAL sender */

static struct wal_parser parser;
static clock_t parsing_time;

static void print_commit(const struct wal_commit *c, void *arg)
{
    static const char *const gaps[WAL_GAP_NR] = {"none", "older", "overflow", "extension"};
    static const char *const kinds[WAL_CHANGE_NR] = {
        "rows", "pages", "new", "lock", "invalidation", "relmap", "insert", "database"};
    (void)arg;
    printf("%" PRIu64 " %u %s %d %u", c->end, c->xid, gaps[c->gap], c->invalidates, c->database);
    for (size_t i = 0; i < c->n_changes; i++) {
        const struct wal_change *change = &c->changes[i];
        printf(" %s:%u/%u/%u", kinds[change->kind], change->tablespace, change->database,
               change->number);
    }
    putchar('\n');
}

static int print_records(struct reader bytes, struct err *e)
{
    struct wal_record r;
    int rc;
    while ((rc = wal_reader_next(&parser.reader, &bytes, &r, e)) > 0) {
        if (rc != WAL_READ_RECORD || r.lsn < parser.start)
            continue;
        printf("%" PRIu64 " %u %u %u", r.lsn, r.rmgr, r.length, r.xid);
        for (const struct wal_block *b = r.blocks; b < r.blocks + r.n_blocks; b++)
            printf(" %u/%u/%u:%u:%u", b->file.tablespace, b->file.database, b->file.filenode,
                   b->fork, b->number);
        putchar('\n');
    }
    return rc;
}

static void ignore_commit(const struct wal_commit *c, void *arg)
{
    (void)c;
    (void)arg;
}

static int parse_message(const char *mode, struct reader message, struct err *e)
{
    int rc = 0;
    if (strcmp(mode, "speed") == 0) {
        const clock_t began = clock();
        rc = wal_parser_feed(&parser, message, e, ignore_commit, NULL);
        parsing_time += clock() - began;
        return rc;
    }
    struct prng prng;
    prng_init(&prng, wal_parser_position(&parser));
    while (!rc && reader_left(&message)) {
        size_t n = 1 + prng_below(&prng, 1U << prng_below(&prng, 14));
        if (n > reader_left(&message))
            n = reader_left(&message);
        const struct reader piece = reader_of(read_bytes(&message, n), n);
        rc = strcmp(mode, "records") == 0 ? print_records(piece, e)
                                          : wal_parser_feed(&parser, piece, e, print_commit, NULL);
    }
    return rc;
}

/* Returns the next bytes below `to`, or none if they cannot be read. */
static struct reader read_message(const char *folder, uint32_t segment_bytes, lsn_t to)
{
    static uint8_t buffer[MESSAGE_BYTES_MAX];
    const lsn_t at = wal_parser_position(&parser);
    char path[4096];
    snprintf(path, sizeof path, "%s/00000001%08X%08X", folder, (uint32_t)(at >> 32),
             (uint32_t)at / segment_bytes);
    size_t n = 0;
    FILE *file = fopen(path, "rb");
    if (file && fseek(file, (long)(at % segment_bytes), SEEK_SET) == 0)
        n = fread(buffer, 1, to - at < sizeof buffer ? (size_t)(to - at) : sizeof buffer, file);
    if (file)
        fclose(file);
    return reader_of(buffer, n);
}

int main(int argc, char **argv)
{
    if (argc != 8) {
        fputs("usage: wal records|commits|speed FOLDER FROM TO PAGE_BYTES SEGMENT_BYTES NEXT_XID\n",
              stderr);
        return 2;
    }
    const lsn_t to = strtoull(argv[4], NULL, 10);
    const struct wal_start start = {
        .lsn = strtoull(argv[3], NULL, 10),
        .page_bytes = (uint32_t)strtoul(argv[5], NULL, 10),
        .segment_bytes = (uint32_t)strtoul(argv[6], NULL, 10),
        .next_xid = (uint32_t)strtoul(argv[7], NULL, 10),
    };
    struct err e;
    int rc = wal_parser_init(&parser, &start, &e);
    while (!rc && wal_parser_position(&parser) < to) {
        const struct reader message = read_message(argv[2], start.segment_bytes, to);
        rc = reader_left(&message) ? parse_message(argv[1], message, &e)
                                   : err_set(&e, ERR_IO, "a segment in %s cannot be read", argv[2]);
    }
    if (rc)
        fprintf(stderr, "%s\n", e.text);
    else if (parsing_time)
        printf("%.0f MB/s with %zu bytes of memory\n",
               (double)(to - start.lsn) / 1e6 * CLOCKS_PER_SEC / (double)parsing_time,
               sizeof parser);
    return rc != 0;
}
