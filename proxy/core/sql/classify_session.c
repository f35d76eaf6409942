/* Commands that change the session: settings, prepared statements, cursors, LISTEN. */
#include <string.h>

#include "classify_scan.h"

/* SET name { TO | = } value, cur being the name: which setting, if one can tell. */
static void set_named(struct scan *sc, bool local)
{
    struct slice name = sc->cur->lex.text;
    bool plain = sc->cur->lex.kind == LEX_IDENT;
    scan_advance(sc);
    while (lex_is_punct(&sc->cur->lex, '.') && !scan_at_end(sc)) {
        scan_advance(sc);
        plain = plain && sc->cur->lex.kind == LEX_IDENT;
        name.n = (size_t)(sc->cur->lex.text.p + sc->cur->lex.text.n - name.p);
        scan_advance(sc);
    }
    if (!plain)
        name.n = 0;
    if (local && plain && !memchr(name.p, '.', name.n))
        return;
    scan_touch(sc, local ? TOUCH_LOCAL : TOUCH_SETTINGS);
    scan_setting(sc, name);
}

static void set_what(struct scan *sc, bool local)
{
    static const struct {
        const char *word, *setting;
    } forms[] = {{"names", "client_encoding"}, {"schema", "search_path"}, {"role", "role"}};
    if (scan_is(sc, WORD_CONSTRAINTS))
        return;
    if (scan_is(sc, WORD_TIME) && sc->next->word.id == WORD_ZONE) {
        if (!local) {
            scan_touch(sc, TOUCH_SETTINGS);
            scan_setting(sc, slice_of("timezone"));
        }
        return;
    }
    if (lex_is(&sc->cur->lex, "seed"))
        scan_touch(sc, TOUCH_SEED);
    const bool session = scan_is(sc, WORD_SESSION) || lex_is(&sc->cur->lex, "xml");
    if (session) { /* SESSION AUTHORIZATION, SESSION CHARACTERISTICS, XML OPTION */
        if (!local)
            scan_touch(sc, TOUCH_SETTINGS);
        sc->v.facts |= FACT_ALL_SETTINGS;
        return;
    }
    for (size_t i = 0; i < sizeof(forms) / sizeof(*forms); i++)
        if (lex_is(&sc->cur->lex, forms[i].word) && !lex_is_punct(&sc->next->lex, '.') &&
            sc->next->word.id != WORD_TO && sc->next->lex.kind != LEX_OP) {
            if (!local) {
                scan_touch(sc, TOUCH_SETTINGS);
                scan_setting(sc, slice_of(forms[i].setting));
            }
            return;
        }
    set_named(sc, local);
}

/* ROLE, or SESSION AUTHORIZATION, whose default takes the role along. */
static bool is_role(const struct lex_token *name)
{
    return lex_is(name, "role") || lex_is(name, "session");
}

/* To the end of the statement; a DEFAULT among the values is not a value that one could read back. */
static void set_value(struct scan *sc, bool local, bool role)
{
    while (!scan_at_end(sc)) {
        if (lex_is(&sc->cur->lex, "default") ||
            (sc->prev_word == WORD_ZONE && lex_is(&sc->cur->lex, "local"))) {
            sc->v.facts |= FACT_ALL_SETTINGS | FACT_RESETS;
            sc->v.facts |= role ? FACT_RESETS_ROLE : 0U;
            scan_touch(sc, local ? TOUCH_LOCAL : 0);
        }
        scan_command_token(sc);
    }
}

static void set(struct scan *sc, struct classification *out)
{
    scan_deny(sc, CLASS_SESSION, REASON_SESSION, sc->cur->lex.text);
    scan_advance(sc);
    bool local = scan_accept(sc, WORD_LOCAL);
    if (!local && scan_is(sc, WORD_SESSION) && sc->next->word.id != WORD_AUTHORIZATION &&
        sc->next->word.id != WORD_CHARACTERISTICS)
        scan_advance(sc);
    const bool role = is_role(&sc->cur->lex);
    if (scan_is(sc, WORD_TRANSACTION)) {
        scan_advance(sc);
        struct classify_tx tx = {0};
        if (scan_transaction_modes(sc, &tx)) {
            out->tx = tx;
            out->facts |= FACT_SET_TRANSACTION;
            return;
        }
        /* SET TRANSACTION SNAPSHOT, or a mistake: not for the session. */
        scan_deny(sc, CLASS_UNKNOWN, REASON_SESSION, sc->cur->lex.text);
    } else {
        if (sc->cur->lex.kind == LEX_UIDENT || scan_names_sync_commit(sc->cur->lex.text))
            scan_sync_commit(sc);
        set_what(sc, local);
    }
    set_value(sc, local, role);
}

static void discard(struct scan *sc, struct classification *out)
{
    scan_deny(sc, CLASS_SESSION, REASON_SESSION, sc->cur->lex.text);
    scan_advance(sc);
    if (scan_accept(sc, WORD_ALL)) {
        if (scan_at_end(sc)) {
            /* classify_sql takes the first back if this was not the only statement. */
            out->facts |= FACT_DISCARDS_ALL | FACT_DROPS_PREPARED;
            scan_touch(sc, TOUCH_ANY);
            sc->v.facts |= FACT_ALL_SETTINGS | FACT_RESETS | FACT_RESETS_ROLE;
        }
        sc->v.releases |= TOUCH_TEMP | TOUCH_PREPARED | TOUCH_SEQUENCE | TOUCH_PLANS;
    } else if (scan_is(sc, WORD_PLANS)) {
        sc->v.releases |= TOUCH_PLANS;
    } else if (scan_is(sc, WORD_TEMP) || scan_is(sc, WORD_TEMPORARY)) {
        sc->v.releases |= TOUCH_TEMP;
    } else if (scan_is(sc, WORD_SEQUENCES)) {
        sc->v.releases |= TOUCH_SEQUENCE;
    }
    scan_rest(sc);
}

static void prepare(struct scan *sc)
{
    struct slice word = sc->cur->lex.text;
    scan_advance(sc);
    if (scan_is(sc, WORD_TRANSACTION) && lex_is_string(&sc->next->lex)) {
        scan_advance(sc);
        bool named = lex_is_string(&sc->cur->lex);
        scan_advance(sc);
        scan_transaction(sc, named, CLASS_TX_COMMIT | CLASS_WRITE, word);
        return;
    }
    scan_touch(sc, TOUCH_PREPARED);
    sc->v.prepared = sc->cur->lex.text;
    scan_deny(sc, CLASS_SESSION, REASON_PREPARED, word);
    scan_rest(sc);
}

static void deallocate(struct scan *sc, struct classification *out)
{
    scan_deny(sc, CLASS_SESSION, REASON_PREPARED, sc->cur->lex.text);
    scan_advance(sc);
    if (scan_is(sc, WORD_PREPARE) && sc->next->lex.kind != LEX_END &&
        sc->next->lex.kind != LEX_SEMI)
        scan_advance(sc);
    if (scan_is(sc, WORD_ALL))
        out->facts |= FACT_DROPS_PREPARED;
    else if (scan_at_name(sc)) {
        sc->v.prepared = sc->cur->lex.text;
        out->facts |= FACT_DEALLOCATES;
    }
    sc->v.releases |= TOUCH_PREPARED;
    scan_rest(sc);
}

static void declare(struct scan *sc)
{
    scan_deny(sc, CLASS_UNKNOWN, REASON_CURSOR, sc->cur->lex.text);
    while (!scan_at_end(sc) && !scan_is(sc, WORD_FOR)) {
        if (scan_is(sc, WORD_WITH) && sc->next->word.id == WORD_HOLD)
            scan_touch(sc, TOUCH_CURSORS);
        scan_command_token(sc);
    }
    scan_rest(sc);
}

/* Its answer may differ between the nodes: transaction_read_only, in_hot_standby. */
static void show(struct scan *sc)
{
    scan_deny(sc, CLASS_UNKNOWN, REASON_SESSION, sc->cur->lex.text);
    scan_advance(sc);
    struct slice name = {sc->cur->lex.text.p, 0};
    while (!scan_at_end(sc)) {
        name.n = (size_t)(sc->cur->lex.text.p + sc->cur->lex.text.n - name.p);
        scan_command_token(sc);
    }
    if (!name.n || !memchr(name.p, '.', name.n))
        return;
    scan_touch(sc, TOUCH_CUSTOM);
    /* The catalog is not asked: it may not know the extension yet, and SHOW is rare. */
    scan_module(sc, name);
}

/* Commands of the session and of cursors. False: it is none. */
bool scan_session_command(struct scan *sc, struct classification *out)
{
    switch ((unsigned)sc->cur->word.id) {
    case WORD_SET:
        set(sc, out);
        return true;
    case WORD_RESET:
        scan_touch(sc, TOUCH_SETTINGS);
        sc->v.facts |= FACT_ALL_SETTINGS | FACT_RESETS;
        sc->v.facts |= is_role(&sc->next->lex) ? FACT_RESETS_ROLE : 0U;
        scan_deny(sc, CLASS_SESSION, REASON_SESSION, sc->cur->lex.text);
        if (lex_is(&sc->next->lex, "tanist")) { /* RESET ALL means less for these: settings.h */
            scan_advance(sc);
            set_named(sc, false);
        }
        scan_rest(sc);
        return true;
    case WORD_SHOW:
        show(sc);
        return true;
    case WORD_DISCARD:
        discard(sc, out);
        return true;
    case WORD_LISTEN:
        scan_touch(sc, TOUCH_LISTEN);
        scan_command(sc, CLASS_SESSION, REASON_SESSION);
        return true;
    case WORD_UNLISTEN:
        sc->v.releases |= TOUCH_LISTEN;
        scan_command(sc, CLASS_SESSION, REASON_SESSION);
        return true;
    case WORD_LOAD:
        scan_touch(sc, TOUCH_LOAD);
        scan_command(sc, CLASS_SESSION, REASON_SESSION);
        return true;
    case WORD_PREPARE:
        prepare(sc);
        return true;
    case WORD_EXECUTE:
        scan_touch(sc, TOUCH_EXECUTE);
        sc->v.prepared = sc->next->lex.text;
        scan_command(sc, CLASS_SESSION | CLASS_UNKNOWN, REASON_PREPARED);
        return true;
    case WORD_DEALLOCATE:
        deallocate(sc, out);
        return true;
    case WORD_DECLARE:
        declare(sc);
        return true;
    case WORD_CLOSE:
        sc->v.releases |= TOUCH_CURSORS;
        scan_command(sc, CLASS_UNKNOWN, REASON_CURSOR);
        return true;
    case WORD_FETCH:
    case WORD_MOVE:
        scan_command(sc, CLASS_UNKNOWN, REASON_CURSOR);
        return true;
    default:
        return false;
    }
}
