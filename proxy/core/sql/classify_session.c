/* Commands that change the session: settings, prepared statements, cursors, LISTEN. */
#include <string.h>

#include "classify_scan.h"
#include "set_parse.h"

/* cur is the verb. Afterwards it is the token behind the name. */
static void scan_set_command(struct scan *sc, enum set_verb verb, struct set_command *c)
{
    struct lexer ahead = sc->lx;
    ahead.p = sc->cur->lex.text.p + sc->cur->lex.text.n;
    set_parse_command(&ahead, verb, c);
    scan_deny(sc, CLASS_SESSION, REASON_SESSION, sc->cur->lex.text);
    while (!scan_at_end(sc) && sc->cur->lex.text.p < c->written.p + c->written.n)
        scan_advance(sc);
    if (c->resets) {
        scan_touch(sc, c->local ? TOUCH_LOCAL : TOUCH_SETTINGS);
        scan_reset(sc, slice_of(c->name));
    }
}

static void set_what(struct scan *sc, const struct set_command *c)
{
    const struct slice name = c->form == SET_FORM_QUOTED ? slice_of(NULL) : c->borrowed;
    if (slice_ieq(slice_of(c->name), "seed"))
        scan_touch(sc, TOUCH_SEED);
    if ((c->form == SET_FORM_QUOTED && !c->name[0]) || scan_names_sync_commit(c->written))
        scan_sync_commit(sc, &c->value.token);
    if (c->form == SET_FORM_CLAUSE) {
        scan_touch(sc, c->local ? 0 : TOUCH_SETTINGS);
        sc->v.facts |= FACT_ALL_SETTINGS;
    } else if (!c->local || name.n == 0 || memchr(name.p, '.', name.n)) {
        scan_touch(sc, c->local ? TOUCH_LOCAL : TOUCH_SETTINGS);
        scan_setting(sc, name);
    }
}

static void set(struct scan *sc, struct classification *out)
{
    struct set_command c;
    scan_set_command(sc, SET_VERB_SET, &c);
    if (c.form == SET_FORM_TRANSACTION) {
        struct classify_tx tx = {0};
        if (scan_transaction_modes(sc, &tx)) {
            out->tx = tx;
            out->facts |= FACT_SET_TRANSACTION;
            return;
        }
        /* SET TRANSACTION SNAPSHOT, or a mistake: not for the session. */
        scan_deny(sc, CLASS_UNKNOWN, REASON_SESSION, sc->cur->lex.text);
    } else if (c.form != SET_FORM_CONSTRAINTS) {
        set_what(sc, &c);
    }
    scan_rest(sc);
}

static void reset(struct scan *sc)
{
    struct set_command c;
    scan_set_command(sc, SET_VERB_RESET, &c);
    sc->v.facts |= scan_names_sync_commit(c.written) ? FACT_SYNC_COMMIT : 0U;
    /* RESET ALL means less for these: settings.h */
    if (slice_starts(slice_of(c.name), "tanist."))
        scan_setting(sc, c.borrowed);
    scan_rest(sc);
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
        reset(sc);
        return true;
    case WORD_SHOW:
        out->shows = true;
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
