#include "table_names.h"

#include <string.h>

#include "replication/base/bug.h"
#include "mentions.h"

/* Database, schema and relation, each quoted and followed by a dot or NUL. */
enum { QUALIFIED_MAX = 3 * (LEX_NAME_MAX + 3) };

static void append(struct table_names *names, const struct strbuf *name)
{
    for (const char *p = names->text; p < names->text + names->len; p += strlen(p) + 1)
        if (strcmp(p, name->p) == 0)
            return;
    if (name->n + 1 > sizeof(names->text) - names->len) {
        names->overflowed = true;
        return;
    }
    memcpy(names->text + names->len, name->p, name->n + 1);
    names->len = (uint16_t)(names->len + name->n + 1);
}

static void on_mention(void *arg, const struct mention *m)
{
    char buf[QUALIFIED_MAX];
    struct strbuf name;
    struct lexer lx;
    if (!(m->roles & MENTION_SOURCE))
        return;
    const char *end = m->token.text.p + m->token.text.n;
    strbuf_init(&name, buf, sizeof(buf));
    lex_init(&lx, (struct slice){m->begin, (size_t)(end - m->begin)}, false);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR && !name.truncated;
         t = lex_next(&lx))
        strbuf_add(&name, t.text.p, t.text.n);
    if (!name.truncated)
        append(arg, &name);
}

void table_names_add(struct table_names *names, struct slice sql, bool backslash)
{
    BUG_ON(names->len > sizeof(names->text));
    (void)mentions_scan(sql, MENTIONS_STATEMENTS, backslash,
                        (struct mentions_sink){on_mention, names});
}

void table_names_add_file(struct table_names *names, uint32_t tablespace, uint32_t filenode)
{
    char buf[QUALIFIED_MAX];
    struct strbuf name;
    strbuf_init(&name, buf, sizeof(buf));
    strbuf_addf(&name, "#%u#%u", tablespace, filenode);
    append(names, &name);
}

/* Names go in hexadecimal, so that no quote or encoding can end the literal. LOCK needs the privilege for the whole table and refuses
 * materialized views; a query does neither, but has no NOWAIT. Hundreds of partitions would fill the server's lock table. */
void table_names_lock_sql(const struct table_names *names, size_t len, struct strbuf *out)
{
    BUG_ON(len == 0 || len > names->len || names->text[len - 1] != 0);
    strbuf_adds(out, "DO /* tanist: locks of reads on a replica */ $$DECLARE n text; r regclass;"
                     " w text := pg_catalog.current_setting('lock_timeout');"
                     " BEGIN FOREACH n IN ARRAY '{");
    for (size_t i = 0; i + 1 < len; i++) {
        if (names->text[i])
            strbuf_addf(out, "%02x", (uint8_t)names->text[i]);
        else
            strbuf_addc(out, ',');
    }
    strbuf_adds(out, "}'::text[] LOOP BEGIN"
                     " n := pg_catalog.convert_from(pg_catalog.decode(n, 'hex'),"
                     " pg_catalog.pg_client_encoding());"
                     " r := CASE WHEN n LIKE '#%' THEN pg_catalog.pg_filenode_relation("
                     "pg_catalog.split_part(n, '#', 2)::oid, pg_catalog.split_part(n, '#', 3)::oid)"
                     " ELSE pg_catalog.to_regclass(n) END;"
                     " CONTINUE WHEN r IS NULL;"
                     " n := CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = "
                     "r OFFSET 64) THEN 'ONLY ' ELSE '' END || r;"
                     " BEGIN EXECUTE 'LOCK ' || n || ' IN ACCESS SHARE MODE NOWAIT';"
                     " EXCEPTION WHEN insufficient_privilege OR wrong_object_type THEN"
                     " SET LOCAL lock_timeout = 1; EXECUTE 'SELECT FROM ' || n || ' LIMIT 0';"
                     " PERFORM pg_catalog.set_config('lock_timeout', w, true); END;"
                     " EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP; END$$");
}
