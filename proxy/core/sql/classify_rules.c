/* What a name in a query or a command means for the verdict. */
#include <string.h>

#include "catalog_names.h"
#include "classify_scan.h"
#include "pid_call.h"
#include "set_parse.h"

/* Without ASCII case, as setting names are compared; anywhere in the token, so that quoting and bodies of functions do
 * not matter. */
bool scan_names_sync_commit(struct slice s)
{
    static const char name[] = "synchronous_commit";
    size_t n = sizeof(name) - 1;
    for (size_t i = 0; i + n <= s.n; i++) {
        size_t k = 0;
        while (k < n && (s.p[i + k] | 0x20) == (name[k] | 0x20))
            k++;
        if (k == n)
            return true;
    }
    return false;
}

enum classify_commit classify_commit_value(struct slice value)
{
    static const char *const low[] = {"local", "remote_write", "off", "false", "no", "0"};
    static const char *const high[] = {"on", "remote_apply", "true", "yes", "1", "default"};
    if (slice_ieq_any(value, low, ARRAY_LEN(low)))
        return COMMIT_LOWERED;
    if (slice_ieq_any(value, high, ARRAY_LEN(high)))
        return COMMIT_RAISED;
    return COMMIT_MAYBE;
}

enum classify_isolation classify_isolation_value(struct slice value)
{
    if (slice_ieq(value, "serializable"))
        return ISOLATION_SERIALIZABLE;
    return slice_ieq(value, "repeatable read") ? ISOLATION_REPEATABLE_READ
                                               : ISOLATION_READ_COMMITTED;
}

static struct slice unquoted(const struct lex_token *t)
{
    if (t->kind == LEX_STRING && t->text.n > 2)
        return (struct slice){t->text.p + 1, t->text.n - 2};
    return t->text;
}

static void found_commit(struct scan *sc, enum classify_commit to)
{
    sc->v.facts |= FACT_SYNC_COMMIT;
    if (to > sc->v.commit)
        sc->v.commit = to;
}

/* cur is the name, and a value follows it. */
static enum classify_commit value_behind(const struct scan *sc)
{
    struct lexer ahead = sc->lx;
    if (sc->next->lex.kind != LEX_OP && sc->next->word.id != WORD_TO)
        return COMMIT_MAYBE;
    const struct lex_token value = lex_next(&ahead);
    return classify_commit_value(unquoted(&value));
}

void scan_sync_commit(struct scan *sc, const struct lex_token *value)
{
    found_commit(sc, classify_commit_value(unquoted(value)));
}

void scan_reset(struct scan *sc, struct slice name)
{
    /* The default of the session's authorization takes the role along. */
    const bool role =
        !name.n || slice_ieq(name, "role") || slice_ieq(name, "session_authorization");
    sc->v.facts |= FACT_ALL_SETTINGS | FACT_RESETS | (role ? FACT_RESETS_ROLE : 0U);
}

/* In a command that is no SET: a word like many others, but for these. */
static void command_names_commit(struct scan *sc)
{
    const bool others = sc->first == WORD_CREATE || sc->first == WORD_OTHER; /* ALTER */
    sc->v.facts |= FACT_SYNC_COMMIT;
    if (sc->first == WORD_DO)
        found_commit(sc, COMMIT_MAYBE);
    else if (others && scan_is_ident(sc->cur) && value_behind(sc) == COMMIT_LOWERED)
        found_commit(sc, COMMIT_LATER);
}

/* set_config('name', 'value', true) is over with the transaction; whatever else the last argument is, the session keeps
 * the value. cur is the function's name. */
static void look_at_set_config(struct scan *sc)
{
    struct lexer ahead = sc->lx;
    struct set_call c;
    (void)set_parse_call(&ahead, (struct set_source){0}, &c);
    const struct slice name = c.name.verbatim && !c.name.cast ? c.name.text : slice_of(NULL);
    sc->v.facts |= FACT_BY_VALUE | (!name.n ? FACT_SYNC_COMMIT : 0U);
    if (c.value.is_null)
        scan_reset(sc, name);
    if (scan_names_sync_commit(name))
        scan_sync_commit(sc, c.value.cast ? &(struct lex_token){0} : &c.value.token);
    if (!c.local)
        scan_touch(sc, TOUCH_SETTINGS);
    else if (!name.n || memchr(name.p, '.', name.n) || (sc->v.facts & FACT_RESETS))
        scan_touch(sc, TOUCH_LOCAL);
    else
        return;
    sc->v.facts |= !name.n ? FACT_LATER : 0U;
    scan_setting(sc, name);
}

static bool name_is(const struct scan_token *t, const char *name)
{
    return t->name.n == strlen(name) && memcmp(t->name.p, name, t->name.n) == 0;
}

/* cur is current_setting: any but a plain name in a literal. */
static void look_at_current_setting(struct scan *sc)
{
    struct lexer ahead = sc->lx;
    const struct lex_token t = lex_next(&ahead);
    const bool plain = t.kind == LEX_STRING;
    sc->v.facts |= FACT_BY_VALUE;
    if (plain && !memchr(t.text.p, '.', t.text.n))
        return;
    scan_touch(sc, TOUCH_CUSTOM);
    sc->v.facts |= !plain ? FACT_LATER : 0U;
    if (!plain)
        return;
    scan_setting(sc, unquoted(&t));
    if (!sc->cat || (catalog_setting(sc->cat, unquoted(&t)) & CATALOG_BIT_MODULE))
        scan_module(sc, unquoted(&t));
}

/* Whether cur is a call of current_setting() that gives a session the same answer on every node. */
static bool asks_portable_setting(const struct scan *sc)
{
    if (!sc->cat || !name_is(sc->cur, "current_setting") ||
        (sc->override && catalog_lookup(sc->override, sc->cur->name)))
        return false;
    struct lexer ahead = sc->lx;
    const struct lex_token name = lex_next(&ahead), then = lex_next(&ahead);
    return name.kind == LEX_STRING && (lex_is_punct(&then, ',') || lex_is_punct(&then, ')')) &&
           catalog_setting(sc->cat, unquoted(&name)) == CATALOG_BIT_PORTABLE;
}

/* Calls that leave something in the session, in whatever statement they are. True: what it leaves is known. */
static bool look_at_call(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    if (t->lex.kind == LEX_UIDENT) { /* it could be any of them */
        scan_touch(sc, TOUCH_ANY | TOUCH_SEED | TOUCH_FUNCTION);
        sc->v.facts |= FACT_ALL_SETTINGS | FACT_SYNC_COMMIT;
    } else if (slice_starts(t->name, "pg_advisory_") || slice_starts(t->name, "pg_try_advisory_")) {
        if (memmem(t->name.p, t->name.n, "_xact_", 6))
            return true;
        sc->v.facts |= FACT_LOCKS;
        if (slice_starts(t->name, "pg_advisory_unlock"))
            sc->v.releases |= TOUCH_LOCKS;
        else
            scan_touch(sc, TOUCH_LOCKS);
    } else if (name_is(t, "set_config")) {
        look_at_set_config(sc);
    } else if (name_is(t, "pg_listening_channels")) {
        scan_touch(sc, TOUCH_LISTEN);
    } else if (name_is(t, "setseed")) {
        scan_touch(sc, TOUCH_SEED);
    } else if (name_is(t, "current_setting")) {
        look_at_current_setting(sc);
    } else if (name_is(t, "currval") || name_is(t, "lastval")) {
        scan_touch(sc, TOUCH_SEQUENCE);
    } else if (slice_starts(t->name, "dblink_connect") ||
               name_is(t, "pg_replication_origin_session_setup")) {
        scan_touch(sc, t->bits & CATALOG_BIT_STATELESS ? 0 : TOUCH_FUNCTION);
    } else if (name_is(t, PID_CALL_NAME)) {
        const struct slice text = {sc->text, (size_t)(sc->lx.end - sc->text)};
        if (!(t->bits & CATALOG_BIT_STATELESS) && !pid_call_is_compared(text, t->lex.text))
            sc->v.effects |= EFFECT_PINS;
        return false;
    } else if (!sc->cat && t->name.n && (catalog_names_call(t->name) & EFFECT_PINS)) {
        scan_touch(sc, TOUCH_FUNCTION);
        return false; /* it may do more besides */
    } else {
        return false;
    }
    return true;
}

static void look_at_temp(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    if (catalog_names_may_prefix(t->name) && slice_starts(t->name, "pg_temp") &&
        (t->name.n == 7 || t->name.p[7] == '_')) {
        scan_touch(sc, TOUCH_TEMP);
        scan_deny(sc, CLASS_UNKNOWN, REASON_TEMP, t->lex.text);
    }
}

/* What comes with a name, a policy or a trigger say, wherever the name stands. */
static void look_at_relation(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    unsigned effects = catalog_if_named(t->bits);
    /* Many tables have a column of that name. */
    if (effects == EFFECT_TIME && name_is(t, "age") && !scan_is_byte(sc->next, '('))
        effects = 0;
    sc->v.effects |= t->lex.kind == LEX_UIDENT ? EFFECTS_OF_OPAQUE : effects;
    sc->v.if_written |= catalog_if_written(t->bits);
}

static void add_call_effects(struct scan *sc, uint64_t bits)
{
    sc->v.effects |= catalog_if_called(bits);
    sc->v.calls_opaque |= (catalog_if_called(bits) & EFFECT_OPAQUE) != 0;
}

/* pg_prepared_statements, and the function behind it; and CREATE TABLE ... AS EXECUTE. */
static void look_at_names(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    if (UNLIKELY(t->name.n > 20 && slice_starts(t->name, "pg_prepared_statement")))
        scan_touch(sc, TOUCH_NAMES);
    if (UNLIKELY(t->word.id == WORD_EXECUTE && sc->prev_word == WORD_AS)) {
        scan_touch(sc, TOUCH_EXECUTE);
        sc->v.prepared = sc->next->lex.text;
    }
}

/* ", name (a, b) AS [[NOT] MATERIALIZED] ( SELECT": a further member of WITH. A function in FROM with a column definition
 * list looks alike up to the last parenthesis, but that list does not begin with these reserved words. cur is the name. */
static bool is_with_member(const struct scan *sc)
{
    struct lexer lx = sc->lx;
    struct lex_token t;
    do {
        t = lex_next(&lx);
        if (t.kind != LEX_IDENT && t.kind != LEX_QIDENT)
            return false;
        t = lex_next(&lx);
    } while (lex_is_punct(&t, ','));
    if (!lex_is_punct(&t, ')'))
        return false;
    t = lex_next(&lx);
    if (t.kind != LEX_IDENT || !lex_is(&t, "as"))
        return false;
    t = lex_next(&lx);
    if (t.kind == LEX_IDENT && lex_is(&t, "not"))
        t = lex_next(&lx);
    if (t.kind == LEX_IDENT && lex_is(&t, "materialized"))
        t = lex_next(&lx);
    if (!lex_is_punct(&t, '('))
        return false;
    t = lex_next(&lx);
    return lex_is_punct(&t, '(') ||
           (t.kind == LEX_IDENT && (lex_is(&t, "select") || lex_is(&t, "with")));
}

/* cur is a name before a parenthesis. True if the grammar makes something else than a function of it there. */
static bool is_no_call(const struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    if (t->word.flags & WORD_HARD)
        return true;
    if (sc->no_calls || sc->type_name)
        return true;
    if (t->word.id != WORD_NONE) /* the rest is for names that are no key words */
        return false;
    switch ((unsigned)sc->prev_word) {
    case WORD_WITH:
    case WORD_RECURSIVE:
    case WORD_ORDINALITY:
    case WORD_INTO: /* WITH ... INSERT INTO t (a) */
        return true;
    case WORD_TABLESAMPLE:
        return lex_is(&t->lex, "bernoulli") || lex_is(&t->lex, "system");
    default:
        return sc->closed_alias;
    }
}

/* The token before cur ends a value, a table or a name: an operator or a clause must follow, never a function. */
static bool behind_value(const struct scan *sc)
{
    switch ((unsigned)sc->prev_kind) {
    case LEX_IDENT:
        return sc->prev_word == WORD_NONE;
    case LEX_QIDENT:
    case LEX_STRING:
    case LEX_ESTRING:
    case LEX_USTRING:
    case LEX_BITS:
    case LEX_DOLLAR:
    case LEX_NUMBER:
    case LEX_PARAM:
        return true;
    case LEX_PUNCT:
        return sc->prev_byte == ']' || sc->closed_value;
    default:
        return false;
    }
}

/* cur is a soft word before a parenthesis. True where it cannot be a function's name. */
static bool is_grammar(const struct scan *sc)
{
    enum word_id prev = sc->prev_word, prev2 = sc->prev2_word;
    switch ((unsigned)sc->cur->word.id) {
    case WORD_BY:
        return prev == WORD_GROUP || prev == WORD_ORDER || prev == WORD_PARTITION;
    case WORD_FIRST:
    case WORD_NEXT:
        return prev == WORD_FETCH;
    case WORD_SETS:
        return prev == WORD_GROUPING;
    case WORD_ROLLUP:
    case WORD_CUBE:
        return prev == WORD_BY && prev2 == WORD_GROUP;
    case WORD_ZONE:
        return prev == WORD_TIME;
    case WORD_VARYING:
        return prev == WORD_BIT || prev == WORD_CHARACTER || prev == WORD_CHAR ||
               prev == WORD_NCHAR;
    case WORD_MATERIALIZED:
        return prev == WORD_AS || (prev == WORD_NOT && prev2 == WORD_AS);
    default: /* JOIN (, OVER (, FILTER (, LIKE (, ESCAPE ( and so on */
        return behind_value(sc);
    }
}

static void check_call(struct scan *sc, uint64_t bits, bool known)
{
    const struct scan_token *t = sc->cur;
    if (is_no_call(sc))
        return;
    if (UNLIKELY((bits & CATALOG_BIT_UNSAFE) && (bits & CATALOG_BIT_SAFE)))
        bits = scan_call_bits(sc, bits);
    add_call_effects(sc, bits);
    sc->v.calls_session_function |= known && catalog_names_uses_session(t->name, 0);
    if (!sc->cat && !known)
        sc->v.effects |= EFFECT_SESSION;
    if (bits & CATALOG_BIT_UNSAFE) {
        if (known && asks_portable_setting(sc))
            return;
        sc->v.facts |= catalog_names_nodal(t->name) ? FACT_NODAL : 0U;
        scan_deny(sc, CLASS_UNKNOWN, REASON_VOLATILE_FUNCTION, t->lex.text);
        return;
    }
    if (bits & CATALOG_BIT_SAFE)
        return;
    if ((t->word.flags & WORD_SOFT) && is_grammar(sc))
        return;
    if (lex_is(&t->lex, "columns") && behind_value(sc)) /* of JSON_TABLE */
        return;
    if ((sc->prev_kind == LEX_PUNCT && sc->prev_byte == ',') && is_with_member(sc))
        return;
    sc->v.effects |= EFFECT_SESSION;
    scan_deny(sc, CLASS_UNKNOWN, REASON_UNKNOWN_FUNCTION, t->lex.text);
}

static void check_for(struct scan *sc)
{
    struct slice token = sc->cur->lex.text;
    switch ((unsigned)sc->next->word.id) {
    case WORD_UPDATE:
    case WORD_SHARE:
    case WORD_NO:
    case WORD_KEY:
        scan_deny(sc, CLASS_WRITE, REASON_LOCKING, token);
        return;
    case WORD_READ:       /* FOR READ ONLY: no lock */
    case WORD_ORDINALITY: /* XMLTABLE, JSON_TABLE */
        return;
    default:
        break;
    }
    if (scan_depth_bit(sc, sc->for_within) || sc->prev_word == WORD_COLLATION)
        return;
    scan_deny(sc, CLASS_UNKNOWN, REASON_LOCKING, token);
}

static void look_at_insert(struct scan *sc)
{
    const enum word_id word = sc->cur->word.id;
    if (word == WORD_INSERT || word == WORD_RETURNING)
        sc->v.draws_number = word == WORD_INSERT;
    /* SELECT INTO creates a table, which search_path can make temporary. */
    if (word == WORD_INTO && sc->prev_word != WORD_INSERT && sc->prev_word != WORD_MERGE)
        scan_touch(sc, TOUCH_TEMP);
}

static void check_word(struct scan *sc)
{
    struct slice token = sc->cur->lex.text;
    look_at_insert(sc);
    switch ((unsigned)sc->cur->word.id) {
    case WORD_INSERT:
    case WORD_UPDATE:
    case WORD_DELETE:
    case WORD_MERGE:
        scan_deny(sc, CLASS_WRITE, REASON_DML, token);
        break;
    case WORD_INTO:
        scan_deny(sc, CLASS_WRITE, REASON_INTO, token);
        break;
    case WORD_FOR:
        check_for(sc);
        break;
    case WORD_LIKE:
    case WORD_ILIKE:
        if (sc->cat && (sc->cat->facts & CATALOG_FACT_LIKE))
            scan_deny(sc, CLASS_UNKNOWN, REASON_OPERATOR, token);
        break;
    default:
        break;
    }
}

void scan_rule_name(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    const bool call = scan_is_byte(sc->next, '(');
    if (t->word.flags & WORD_RESERVED) { /* names nothing */
        sc->v.effects |= catalog_if_named(t->bits) & EFFECT_TIME;
        if (t->word.id != WORD_OTHER)
            check_word(sc);
        return;
    }
    const bool known = call && look_at_call(sc);
    sc->v.draws_number |= call && name_is(t, "nextval");
    look_at_temp(sc);
    if (t->name.n == 0)
        scan_deny(sc, CLASS_UNKNOWN, REASON_NAME, t->lex.text);
    else if (call)
        check_call(sc, t->bits, known);
    look_at_names(sc);
    if (t->bits & CATALOG_BIT_PRIMARY) {
        sc->v.facts |= catalog_names_nodal(t->name) ? FACT_NODAL : 0U;
        scan_deny(sc, CLASS_UNKNOWN, REASON_PRIMARY_RELATION, t->lex.text);
    }
    look_at_relation(sc);
    check_word(sc);
}

void scan_rule_operator(struct scan *sc)
{
    const struct slice run = sc->cur->lex.text;
    const unsigned effects = catalog_operator(sc->cat, run);
    sc->v.effects |= effects;
    if (effects & EFFECT_PRIMARY)
        scan_deny(sc, CLASS_UNKNOWN, REASON_OPERATOR, run);
}

/* The bodies of SQL functions hold semicolons: BEGIN ATOMIC ...; END. */
static void count_body(struct scan *sc)
{
    if (sc->first != WORD_CREATE)
        return;
    if (scan_is(sc, WORD_BEGIN) && sc->next->word.id == WORD_ATOMIC)
        sc->body++;
    else if (sc->body && scan_is(sc, WORD_CASE))
        sc->body++;
    else if (sc->body && scan_is(sc, WORD_END))
        sc->body--;
}

static bool is_dml(enum word_id w)
{
    return w == WORD_INSERT || w == WORD_UPDATE || w == WORD_DELETE || w == WORD_MERGE ||
           w == WORD_WITH;
}

/* cur is a name before a parenthesis in a command. A function that is not in the catalog yet may do anything; in
 * INSERT INTO t (a) ON CONFLICT (a) no function is called. */
static void check_command_call(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    if (is_no_call(sc) || sc->table_name)
        return;
    add_call_effects(sc, t->bits);
    const bool known = t->bits & (CATALOG_BIT_SAFE | CATALOG_BIT_UNSAFE);
    if (!known && t->word.id == WORD_NONE && (is_dml(sc->first) || sc->first == WORD_CALL) &&
        !(sc->prev_word == WORD_ON && lex_is(&t->lex, "conflict")))
        sc->v.effects |= EFFECT_SESSION;
}

void scan_command_token(struct scan *sc)
{
    const struct scan_token *t = sc->cur;
    sc->table_name =
        sc->prev_word == WORD_INTO || (sc->table_name && (scan_is_dot(t) || sc->prev_byte == '.'));
    if (scan_is_ident(t)) {
        if (scan_is_byte(sc->next, '(')) {
            if (!look_at_call(sc))
                check_command_call(sc);
        }
        if (t->bits & (CATALOG_BIT_UNSAFE | CATALOG_BIT_PRIMARY))
            sc->v.facts |= catalog_names_nodal(t->name) ? FACT_NODAL : 0U;
        look_at_relation(sc);
        look_at_temp(sc);
        look_at_names(sc);
        look_at_insert(sc);
        count_body(sc);
    }
    if (t->lex.kind == LEX_OP && sc->cat)
        sc->v.effects |= catalog_operator(sc->cat, t->lex.text);
    /* Long strings are data; the bodies of DO and of functions are mostly dollar-quoted. */
    bool look = t->lex.kind == LEX_DOLLAR || t->lex.text.n < SCAN_SETTING_MAX;
    if (look && scan_names_sync_commit(t->lex.text))
        command_names_commit(sc);
    scan_advance(sc);
}
