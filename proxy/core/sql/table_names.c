#include "table_names.h"

#include <string.h>

#include "replication/base/bug.h"
#include "mentions.h"
#include "seen_tables.h"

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
    if (!(m->roles & (MENTION_SOURCE | MENTION_TARGET)))
        return;
    const char *end = m->token.text.p + m->token.text.n;
    strbuf_init(&name, buf, sizeof(buf));
    lex_init(&lx, (struct slice){m->begin, (size_t)(end - m->begin)}, m->lexer.syntax);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR && !name.truncated;
         t = lex_next(&lx))
        strbuf_add(&name, t.text.p, t.text.n);
    if (!name.truncated)
        append(arg, &name);
}

void table_names_add(struct table_names *names, struct slice sql, enum lex_syntax syntax)
{
    BUG_ON(names->len > sizeof(names->text));
    (void)mentions_scan(sql, MENTIONS_STATEMENTS, syntax,
                        (struct mentions_sink){on_mention, names});
}

/* A WITH query that nothing uses is parsed, but neither planned nor checked for privileges. So it locks no partition. */
#define PARSE_READ " EXECUTE 'WITH t AS (SELECT FROM ONLY ' || r || ') SELECT';"
#define OR_SKIP    " EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP;"

/* DDL locks a parent before its children. A transaction that held only the child would get into a deadlock when it used the parent again.
 * So r is locked together with its listed ancestors, or not at all. The role may lack the right to look them up. */
#define FIND_FAMILY                                                                              \
    " family := ARRAY[r]; i := 1; BEGIN WHILE family[i] IS NOT NULL LOOP"                        \
    " family := pg_catalog.array_cat(family, ARRAY(SELECT inhparent FROM pg_catalog.pg_inherits" \
    " WHERE inhrelid OPERATOR(pg_catalog.=) family[i]"                                           \
    " AND pg_catalog.array_position(listed, inhparent) IS NOT NULL));"                           \
    " i := i OPERATOR(pg_catalog.+) 1; END LOOP; EXCEPTION WHEN OTHERS THEN NULL; END;"

#define OWN_LOCKS                                                         \
    " FROM pg_catalog.pg_lock_status() WHERE pid OPERATOR(pg_catalog.=) " \
    "pg_catalog.pg_backend_pid()"
/* An error releases the locks of its block. */
#define UNLOCK " RAISE SQLSTATE '40001';"

/* Names go in hexadecimal, so that no quote or encoding can end the literal. A view locks its tables too. */
static void write_named_locks(const struct late_locks *l, struct strbuf *out)
{
    strbuf_adds(out, " FOREACH n IN ARRAY '{");
    for (size_t i = 0; i + 1 < l->len; i++) {
        if (l->names->text[i])
            strbuf_addf(out, "%02x", (uint8_t)l->names->text[i]);
        else
            strbuf_addc(out, ',');
    }
    strbuf_adds(out,
                "}'::text[] LOOP BEGIN r := pg_catalog.to_regclass(pg_catalog.convert_from("
                "pg_catalog.decode(n, 'hex'), pg_catalog.pg_client_encoding()));"
                " CONTINUE WHEN r IS NULL;" PARSE_READ " CONTINUE WHEN shunned IS NULL;"
                " IF EXISTS (SELECT" OWN_LOCKS " AND relation OPERATOR(pg_catalog.=) ANY (shunned))"
                " THEN" UNLOCK " END IF;" OR_SKIP);
}

/* table_to_xmlschema() needs libxml (locked_relations.c). */
static void write_listed_locks(const struct late_locks *l, struct strbuf *out)
{
    strbuf_addf(out, " FOREACH r IN ARRAY listed[%u:] LOOP", l->from + 1);
    strbuf_adds(out,
                FIND_FAMILY " CONTINUE WHEN family OPERATOR(pg_catalog.&&) shunned;"
                            " BEGIN FOREACH r IN ARRAY family LOOP"
                            " BEGIN PERFORM pg_catalog.table_to_xmlschema(r, false, false, '');"
                            " EXCEPTION WHEN OTHERS THEN" PARSE_READ " END; END LOOP;" OR_SKIP);
}

static void write_comparison(const struct late_locks *l, struct strbuf *out)
{
    strbuf_adds(out, " EXECUTE $c$");
    strbuf_adds(out, l->changed_sql);
    strbuf_adds(out, "$c$ INTO changed, is_whole USING");
    for (unsigned i = 0; i < 2 * SEEN_TABLE_COLUMNS; i++) {
        const enum seen_column column = i % SEEN_TABLE_COLUMNS;
        strbuf_adds(out, i > 0 ? ", '" : " '");
        seen_tables_write(l->seen, i < SEEN_TABLE_COLUMNS ? 0 : l->n_seen, column, out);
        strbuf_adds(out, column < SEEN_CHILDREN ? "'::int8[]" : "'::oid[]");
    }
    strbuf_addc(out, ';');
}

/* Only a locked table can be compared. So an attempt that finds a changed one is undone, and the next one shuns that table, unless
 * the transaction has held it before. The last attempt compares nothing. */
void table_names_lock_sql(const struct late_locks *l, struct strbuf *out)
{
    BUG_ON(l->len > 0 && (l->len > l->names->len || l->names->text[l->len - 1] != 0));
    strbuf_adds(out, "DO /* tanist: locks of reads on a replica */ $$DECLARE n text; r regclass;"
                     " w text := pg_catalog.current_setting('lock_timeout'); i int; family oid[];"
                     " changed oid[]; shunned oid[]; is_whole bool; listed oid[] := ");
    locked_relations_write(l->more, out);
    strbuf_adds(out, "; BEGIN SET LOCAL lock_timeout = 1; FOR attempts IN REVERSE 2..0 LOOP BEGIN");
    write_named_locks(l, out);
    write_listed_locks(l, out);
    if (l->n_seen > 0 && !l->must_be_same) {
        strbuf_adds(out, " EXIT WHEN attempts OPERATOR(pg_catalog.=) 0;");
        write_comparison(l, out);
        strbuf_adds(out, " IF changed[1] IS NOT NULL THEN" UNLOCK " END IF;");
    }
    strbuf_adds(out,
                " EXIT; EXCEPTION WHEN SQLSTATE '40001' THEN shunned := ARRAY(SELECT"
                " pg_catalog.unnest(pg_catalog.array_cat(shunned, changed))"
                " EXCEPT SELECT relation" OWN_LOCKS "); WHEN OTHERS THEN NULL; END; END LOOP;");
    if (l->must_be_same) {
        write_comparison(l, out);
        strbuf_adds(out, " IF changed[1] IS NOT NULL OR NOT is_whole THEN" UNLOCK " END IF;");
    }
    strbuf_adds(out, " EXECUTE pg_catalog.format('SET LOCAL lock_timeout = %L', w); END$$");
}
