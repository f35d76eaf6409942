#include "classify.h"

#include <string.h>

#include "replication/base/bug.h"
#include "classify_scan.h"
#include "code_effects.h"
#include "pin_cause.h"

static void query(struct scan *sc)
{
    scan_query(sc);
    if (sc->depth)
        scan_deny(sc, CLASS_UNKNOWN, REASON_SYNTAX, sc->cur->lex.text);
}

static bool begins_query(enum word_id w)
{
    return w == WORD_SELECT || w == WORD_WITH || w == WORD_VALUES || w == WORD_TABLE;
}

/* The first token that is not an opening parenthesis, cur included. */
static enum word_id word_behind_parens(const struct scan *sc)
{
    if (!lex_is_punct(&sc->cur->lex, '('))
        return sc->cur->word.id;
    if (!lex_is_punct(&sc->next->lex, '('))
        return sc->next->word.id;
    struct lexer lx = sc->lx;
    struct lex_token t;
    do
        t = lex_next(&lx);
    while (lex_is_punct(&t, '('));
    if (t.kind != LEX_IDENT)
        return WORD_NONE;
    if (lex_is(&t, "select"))
        return WORD_SELECT;
    if (lex_is(&t, "with"))
        return WORD_WITH;
    if (lex_is(&t, "values"))
        return WORD_VALUES;
    return lex_is(&t, "table") ? WORD_TABLE : WORD_NONE;
}

/* COPY (query) TO STDOUT and COPY table [(columns)] TO STDOUT read; everything else writes somewhere. */
static void copy(struct scan *sc)
{
    struct slice word = sc->cur->lex.text;
    sc->v.facts |= FACT_COPIES;
    scan_advance(sc);
    if (lex_is_punct(&sc->cur->lex, '(')) {
        if (!begins_query(word_behind_parens(sc)))
            scan_deny(sc, CLASS_UNKNOWN, REASON_COPY, word);
    } else {
        sc->no_calls = true;
    }
    while (!scan_at_end(sc)) {
        if (sc->depth == 0 && (scan_is(sc, WORD_TO) || scan_is(sc, WORD_FROM)))
            break;
        scan_query_token(sc);
    }
    if (!scan_is(sc, WORD_TO) && !scan_is(sc, WORD_FROM))
        scan_deny(sc, CLASS_UNKNOWN, REASON_SYNTAX, sc->cur->lex.text);
    else if (scan_is(sc, WORD_FROM) || sc->next->word.id != WORD_STDOUT)
        scan_deny(sc, CLASS_WRITE, REASON_COPY, word);
    scan_rest(sc); /* its options hold no expressions */
    if (sc->depth)
        scan_deny(sc, CLASS_UNKNOWN, REASON_SYNTAX, word);
}

/* Past EXPLAIN and its options, to the statement that it explains. False if that is none it can. */
static bool skip_explain(struct scan *sc)
{
    scan_advance(sc);
    if (lex_is_punct(&sc->cur->lex, '(') && !begins_query(word_behind_parens(sc))) {
        do
            scan_advance(sc);
        while (!scan_at_end(sc) && sc->depth);
    } else {
        (void)scan_accept(sc, WORD_ANALYZE);
        (void)scan_accept(sc, WORD_VERBOSE);
    }
    if (scan_at_end(sc))
        return false;
    switch ((unsigned)sc->cur->word.id) {
    case WORD_SELECT:
    case WORD_WITH:
    case WORD_VALUES:
    case WORD_TABLE:
    case WORD_INSERT:
    case WORD_UPDATE:
    case WORD_DELETE:
    case WORD_MERGE:
    case WORD_CREATE:
    case WORD_REFRESH:
    case WORD_DECLARE:
    case WORD_EXECUTE:
        return true;
    default:
        return lex_is_punct(&sc->cur->lex, '(');
    }
}

/* Temporary objects are the session's own. What CALL and DO do is looked at elsewhere. */
static unsigned defines(const struct scan *sc)
{
    const struct lex_token *t = &sc->cur->lex, *what = &sc->next->lex;
    const bool creates = scan_is(sc, WORD_CREATE), alters = !creates && lex_is(t, "alter");
    if (lex_is(what, "database") && (creates || lex_is(t, "drop")))
        return DEFINES_DATABASE;
    if (lex_is(what, "database") && alters) /* its settings are in the catalog */
        return DEFINES_NAMES | DEFINES_DATABASE;
    if (!(sc->cur->word.flags & WORD_UTILITY))
        return DEFINES_NAMES;
    const unsigned effects = code_definition(t->text, what->text);
    return (effects & EFFECT_DEFINES_NAMES ? DEFINES_NAMES : 0U) |
           (effects & EFFECT_DEFINES_CODE ? DEFINES_CODE : 0U);
}

/* cur is CREATE, and TEMP or LOCAL TEMP follows. */
static bool creates_table(const struct scan *sc)
{
    struct lexer ahead = sc->lx;
    struct lex_token t = lex_next(&ahead);
    if (lex_is(&t, "temp") || lex_is(&t, "temporary"))
        t = lex_next(&ahead);
    return lex_is(&t, "table");
}

/* cur is CREATE. The object is temporary if search_path, which the server knows best, says so. */
static bool creates_by_path(const struct scan *sc)
{
    static const char *const elsewhere[] = {"database", "tablespace",  "role",        "user",
                                            "group",    "schema",      "index",       "unique",
                                            "policy",   "publication", "subscription"};
    return !lex_is_any(&sc->next->lex, elsewhere, ARRAY_LEN(elsewhere));
}

/* Commands that may leave something in the session, or change what sessions begin with. */
static void look_at_utility(struct scan *sc)
{
    static const char *const without_triggers[] = {"do", "call", "notify", "lock"};
    const struct lex_token *t = &sc->cur->lex, *then = &sc->next->lex;
    sc->v.defines = (uint8_t)defines(sc);
    sc->v.temp_view = scan_is(sc, WORD_CREATE) && !sc->v.defines && !creates_table(sc);
    if (sc->cat && !lex_is_any(t, without_triggers, ARRAY_LEN(without_triggers)))
        sc->v.effects |= sc->cat->ddl_effects;
    if (scan_is(sc, WORD_CREATE) && creates_by_path(sc)) {
        scan_touch(sc, TOUCH_TEMP);
    } else if (scan_is(sc, WORD_DO)) {
        scan_do_block(sc);
    } else if (scan_is(sc, WORD_CALL) && !sc->cat) {
        sc->v.effects |= EFFECT_SESSION | EFFECT_DEFINES_NAMES | EFFECT_DEFINES_CODE;
    } else if (lex_is(t, "drop")) {
        sc->v.releases |= TOUCH_TEMP;
        if (lex_is(then, "role") || lex_is(then, "user"))
            sc->v.defines |= DEFINES_DEFAULTS;
    } else if (lex_is(t, "alter")) {
        if (lex_is(then, "role") || lex_is(then, "user") || lex_is(then, "database") ||
            lex_is(then, "system"))
            sc->v.defines |= DEFINES_DEFAULTS;
    }
}

/* UPDATE pg_settings: a rule of it calls set_config(). */
static bool updates_settings(const struct scan *sc)
{
    struct lexer ahead = sc->lx;
    struct lex_token t = sc->next->lex;
    for (int n = 0; n < 4; n++, t = lex_next(&ahead))
        if (lex_is(&t, "pg_settings") || t.kind == LEX_UIDENT)
            return true;
    return false;
}

static void statement(struct scan *sc, struct classification *out)
{
    struct slice explain = {NULL, 0};
    if (scan_is(sc, WORD_EXPLAIN)) {
        explain = sc->cur->lex.text;
        if (!skip_explain(sc)) {
            scan_deny(sc, CLASS_UNKNOWN, REASON_SYNTAX, explain);
            scan_rest(sc);
            return;
        }
    }
    enum word_id first = sc->cur->word.id;
    if (begins_query(first) ||
        (lex_is_punct(&sc->cur->lex, '(') && begins_query(word_behind_parens(sc)))) {
        query(sc);
    } else if (first == WORD_INSERT || first == WORD_UPDATE || first == WORD_DELETE ||
               first == WORD_MERGE) {
        if (first == WORD_UPDATE && updates_settings(sc)) {
            scan_touch(sc, TOUCH_SETTINGS);
            sc->v.facts |= FACT_ALL_SETTINGS | FACT_SYNC_COMMIT;
        }
        scan_command(sc, CLASS_WRITE, REASON_DML);
    } else if (first == WORD_COPY) {
        copy(sc);
    } else if (!scan_transaction_command(sc, out) && !scan_session_command(sc, out)) {
        look_at_utility(sc);
        if (sc->cur->word.flags & WORD_UTILITY)
            scan_command(sc, CLASS_WRITE, REASON_UTILITY);
        else
            scan_command(sc, CLASS_UNKNOWN, scan_at_name(sc) ? REASON_UTILITY : REASON_SYNTAX);
    }
}

/* Adds what triggers, defaults and rules may do. The names of a query or of DML tell which ones it can reach; other commands may
 * reach any. COMMIT needs nothing for deferred triggers: the statement that queued them has asked for the session's state. */
static void add_triggers(struct scan *sc)
{
    struct scan_verdict *v = &sc->v;
    if ((v->bits & CLASS_WRITE) || v->reason == REASON_PREPARED || v->reason == REASON_UTILITY)
        v->effects |= v->if_written;
    if (sc->cat && (sc->cat->facts & CATALOG_FACT_TRIGGERS) &&
        (v->bits & (CLASS_WRITE | CLASS_UNKNOWN)) &&
        (v->reason == REASON_UTILITY || v->reason == REASON_INTO || v->reason == REASON_PREPARED)) {
        scan_touch(sc, TOUCH_ANY);
        v->facts |= FACT_ALL_SETTINGS;
    }
}

/* A name that is not written as in the catalog may be any of those that can be written otherwise. */
static void add_odd_names(struct scan *sc)
{
    const uint64_t bits = sc->cat->odd_names;
    if (!sc->v.bits && (bits & CATALOG_BIT_PRIMARY))
        scan_deny(sc, CLASS_UNKNOWN, REASON_NAME, slice_of(NULL));
    sc->v.effects |= catalog_if_named(bits) | (sc->v.bits ? catalog_if_called(bits) : 0U);
    sc->v.if_written |= catalog_if_written(bits);
}

/* These commands name functions and tables, and run none of their code. */
static bool only_names_objects(struct slice statement)
{
    static const char *const commands[] = {"drop", "grant", "revoke", "comment", "lock"};
    static const char *const objects[] = {"function", "procedure", "trigger", "view",
                                          "policy",   "rule",      "or"};
    struct lexer lx;
    lex_init(&lx, statement, LEX_STANDARD);
    const struct lex_token command = lex_next(&lx), object = lex_next(&lx);
    return lex_is_any(&command, commands, ARRAY_LEN(commands)) ||
           ((lex_is(&command, "create") || lex_is(&command, "alter")) &&
            lex_is_any(&object, objects, ARRAY_LEN(objects)));
}

/* Adds the effects of all code that the statement just scanned can reach. */
static void add_code(struct scan *sc, struct slice statement, struct classification *out)
{
    struct scan_verdict *v = &sc->v;
    if (UNLIKELY(out->footprint.facts & FOOTPRINT_ODD_NAME) && sc->cat)
        add_odd_names(sc);
    add_triggers(sc);
    if (v->reason == REASON_UTILITY && sc->cat && only_names_objects(statement))
        v->effects &= EFFECT_SESSION | sc->cat->ddl_effects;
    else if (UNLIKELY(v->calls_opaque))
        scan_strings(sc, statement);
    /* The session can call its new function before the catalog knows it. */
    if (sc->first == WORD_CREATE && (v->defines & DEFINES_CODE))
        v->effects |= scan_pins_of_body(sc, statement);
    if (sc->first == WORD_CREATE || sc->first == WORD_DO) {
        char language[LEX_NAME_MAX + 1];
        if (pin_cause_language(statement, sc->lx.syntax, sc->cat, language))
            v->effects |= EFFECT_PINS;
    }
    /* What the statement defines passes these effects on to its own users. */
    if ((v->defines || v->temp_view) &&
        ((v->effects & ~(unsigned)EFFECTS_OF_ROUTING) || (v->touches & TOUCH_SEQUENCE) ||
         (v->facts & (FACT_LOCKS | FACT_BY_VALUE))))
        v->defines |= DEFINES_NAMES | DEFINES_CODE;
    /* The catalog may lack the function that made it look so. */
    if ((v->effects & EFFECT_SESSION) && (sc->first == WORD_CALL || sc->first == WORD_DO))
        v->defines |= DEFINES_NAMES;
    if (sc->cat && !(v->bits & CLASS_TX))
        v->effects |= sc->cat->hidden_effects;
    if ((v->effects & EFFECT_OPAQUE) && sc->cat && (sc->cat->facts & CATALOG_FACT_FOLDS))
        v->effects |= EFFECT_FOLDS;
    /* A function that read_functions makes a read writes nothing. */
    if (!v->bits)
        v->effects &= ~(unsigned)EFFECTS_OF_DDL;
    classify_add_effects(out, v->effects & ~(unsigned)EFFECT_PRIMARY);
}

static enum classify_block block_of(unsigned bits, bool chains)
{
    if (bits & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK))
        return chains ? BLOCK_OPEN : BLOCK_ENDED;
    return bits & CLASS_TX_BEGIN ? BLOCK_OPEN : BLOCK_UNCHANGED;
}

/* What the statement just scanned adds to the whole. */
static void merge(struct classification *out, const struct scan *sc)
{
    const unsigned bits = sc->v.bits ? sc->v.bits : (unsigned)CLASS_READ;
    if (out->n_statements++ == 0)
        out->first = bits;
    out->block = (uint8_t)classify_block_after(out->block, block_of(bits, out->tx.chain));
    out->bits |= bits;
    out->facts |= sc->v.facts & FACTS_OF_READS;
    out->draws_number |= sc->v.draws_number && sc->v.reason != REASON_UTILITY;
    out->defines |= sc->v.defines;
    out->calls_session_function |= sc->v.calls_session_function;
    if (out->reason == REASON_NONE) {
        out->reason = sc->v.reason;
        out->token = sc->v.token;
    }
    out->touches |= sc->v.touches & TOUCH_CUSTOM;
    /* A read calls nothing and creates nothing of the session's: what looked like it was an alias or a column. Without
     * a catalog nobody knows what is called, and settings may call a read whatever they like. */
    if (!sc->v.bits && sc->cat && !sc->override)
        return;
    out->touches |= sc->v.touches;
    if (sc->v.prepared.n) {
        out->facts |= (out->prepared.n > 0) ? FACT_MORE_PREPARED : 0U;
        out->prepared = sc->v.prepared;
    }
    if (sc->v.modules.n) {
        const char *from = out->modules.n ? out->modules.p : sc->v.modules.p;
        out->modules = (struct slice){from, (size_t)(sc->v.modules.p + sc->v.modules.n - from)};
    }
    out->releases |= sc->v.releases;
    out->facts |= sc->v.facts;
    for (unsigned i = 0; i < sc->v.n_settings; i++) {
        if (out->n_settings == CLASSIFY_SETTINGS_MAX)
            out->facts |= FACT_ALL_SETTINGS;
        else
            out->settings[out->n_settings++] = sc->v.settings[i];
    }
    if (sc->v.commit > out->commit)
        out->commit = sc->v.commit;
}

static void not_a_read(struct classification *out, enum classify_reason reason, struct slice token)
{
    out->bits |= CLASS_UNKNOWN;
    if (out->reason == REASON_NONE) {
        out->reason = reason;
        out->token = token;
    }
}

void classify_sql(struct slice sql, const struct catalog *cat, const struct classify_opts *opts,
                  struct classification *out)
{
    BUG_ON(!out);
    memset(out, 0, sizeof(*out));
    footprint_of(sql, opts ? opts->tables : NULL, opts ? opts->syntax : LEX_STANDARD,
                 &out->footprint);
    struct scan sc;
    scan_init(&sc, sql, cat, opts);
    for (;;) {
        while (sc.cur->lex.kind == LEX_SEMI)
            scan_advance(&sc);
        if (sc.cur->lex.kind == LEX_END || sc.cur->lex.kind == LEX_ERROR)
            break;
        const char *begin = sc.cur->lex.text.p;
        scan_start_statement(&sc);
        statement(&sc, out);
        BUG_ON(!scan_at_end(&sc));
        add_code(&sc, (struct slice){begin, (size_t)(sc.cur->lex.text.p - begin)}, out);
        merge(out, &sc);
    }
    out->hint = sc.lx.hint;
    struct slice nothing = {NULL, 0};
    out->empty = out->n_statements == 0 && sc.cur->lex.kind == LEX_END;
    if (out->empty)
        out->bits = CLASS_READ; /* every node answers it */
    if (sc.cur->lex.kind == LEX_ERROR)
        not_a_read(out, REASON_LEX_ERROR, sc.cur->lex.text);
    if (!cat && !out->empty && out->bits == CLASS_READ)
        not_a_read(out, REASON_NO_CATALOG, nothing);
    if (cat && (cat->facts & CATALOG_FACT_UNSAFE) && !out->empty && out->bits == CLASS_READ)
        not_a_read(out, REASON_HIDDEN, nothing);
    if ((out->footprint.facts & FOOTPRINT_SEQUENCE) && out->reason == REASON_NONE)
        not_a_read(out, REASON_PRIMARY_RELATION, nothing);
    out->each = out->bits;
    if (out->n_statements > 1) {
        out->facts &= ~(unsigned)FACT_DISCARDS_ALL;
        if (out->bits & CLASS_TX)
            not_a_read(out, REASON_TRANSACTION, nothing);
    }
    if (out->bits != CLASS_READ)
        out->bits &= ~(unsigned)CLASS_READ;
}
