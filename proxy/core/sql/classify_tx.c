/* Transaction control: what it asks for, and whether it is certainly well-formed. */
#include "classify_scan.h"

static bool transaction_mode(struct scan *sc, struct classify_tx *tx)
{
    if (scan_accept(sc, WORD_ISOLATION)) {
        /* Each counts for a moment: a replica refuses that one, even if another one follows. */
        if (!scan_accept(sc, WORD_LEVEL) || tx->isolation == ISOLATION_SERIALIZABLE)
            return false;
        if (scan_accept(sc, WORD_SERIALIZABLE)) {
            tx->isolation = ISOLATION_SERIALIZABLE;
            return true;
        }
        if (scan_accept(sc, WORD_REPEATABLE)) {
            tx->isolation = ISOLATION_REPEATABLE_READ;
            return scan_accept(sc, WORD_READ);
        }
        tx->isolation = ISOLATION_READ_COMMITTED;
        return scan_accept(sc, WORD_READ) &&
               (scan_accept(sc, WORD_COMMITTED) || scan_accept(sc, WORD_UNCOMMITTED));
    }
    if (scan_accept(sc, WORD_READ)) {
        tx->access = scan_is(sc, WORD_ONLY) ? ACCESS_READ_ONLY : ACCESS_READ_WRITE;
        return scan_accept(sc, WORD_ONLY) || scan_accept(sc, WORD_WRITE);
    }
    tx->deferrable = !scan_accept(sc, WORD_NOT);
    return scan_accept(sc, WORD_DEFERRABLE);
}

bool scan_transaction_modes(struct scan *sc, struct classify_tx *tx)
{
    while (!scan_at_end(sc)) {
        if (!transaction_mode(sc, tx))
            return false;
        if (!lex_is_punct(&sc->cur->lex, ','))
            continue;
        scan_advance(sc);
        if (scan_at_end(sc))
            return false;
    }
    return true;
}

/* Said of transaction control that is not certainly well-formed: a wrong guess would be answered without a server. */
static void malformed(struct scan *sc)
{
    scan_deny(sc, CLASS_UNKNOWN, REASON_SYNTAX, sc->cur->lex.text);
    scan_rest(sc);
}

void scan_transaction(struct scan *sc, bool well_formed, unsigned bits, struct slice word)
{
    if (!well_formed || !scan_at_end(sc) || sc->cur->lex.kind == LEX_ERROR) {
        malformed(sc);
        return;
    }
    scan_deny(sc, bits, REASON_TRANSACTION, word);
}

static void begin(struct scan *sc, struct classification *out)
{
    struct slice word = sc->cur->lex.text;
    bool start = scan_is(sc, WORD_START);
    struct classify_tx tx = {0};
    scan_advance(sc);
    bool ok = scan_accept(sc, WORD_TRANSACTION) || !start;
    if (ok && !start && sc->prev_word == WORD_BEGIN)
        (void)scan_accept(sc, WORD_WORK);
    ok = ok && scan_transaction_modes(sc, &tx);
    if (ok)
        out->tx = tx;
    scan_transaction(sc, ok, CLASS_TX_BEGIN, word);
}

/* cur should be the name of a savepoint, the last token of the statement. */
static void savepoint_name(struct scan *sc, struct slice word)
{
    const bool named = scan_at_name(sc);
    if (named)
        scan_advance(sc);
    scan_transaction(sc, named, CLASS_TX_SAVEPOINT, word);
}

/* COMMIT, END, ROLLBACK, ABORT and their longer forms. */
static void end_transaction(struct scan *sc, struct classification *out)
{
    struct slice word = sc->cur->lex.text;
    bool rollback = scan_is(sc, WORD_ROLLBACK) || scan_is(sc, WORD_ABORT);
    bool long_forms = scan_is(sc, WORD_ROLLBACK) || scan_is(sc, WORD_COMMIT);
    bool may_return = scan_is(sc, WORD_ROLLBACK);
    scan_advance(sc);
    if (long_forms && scan_accept(sc, WORD_PREPARED)) {
        scan_command(sc, CLASS_WRITE, REASON_UTILITY);
        return;
    }
    if (!scan_accept(sc, WORD_WORK))
        (void)scan_accept(sc, WORD_TRANSACTION);
    if (may_return && scan_accept(sc, WORD_TO)) {
        if (scan_is(sc, WORD_SAVEPOINT) && sc->next->lex.kind != LEX_END &&
            sc->next->lex.kind != LEX_SEMI)
            scan_advance(sc);
        savepoint_name(sc, word);
        return;
    }
    bool ok = true, chain = false;
    if (scan_accept(sc, WORD_AND)) {
        chain = !scan_accept(sc, WORD_NO);
        ok = scan_accept(sc, WORD_CHAIN);
    }
    if (ok && scan_at_end(sc))
        out->tx.chain = chain;
    scan_transaction(sc, ok, rollback ? CLASS_TX_ROLLBACK : CLASS_TX_COMMIT, word);
}

static void savepoint(struct scan *sc)
{
    struct slice word = sc->cur->lex.text;
    bool release = scan_is(sc, WORD_RELEASE);
    scan_advance(sc);
    if (release && scan_is(sc, WORD_SAVEPOINT) && sc->next->lex.kind != LEX_END &&
        sc->next->lex.kind != LEX_SEMI)
        scan_advance(sc);
    savepoint_name(sc, word);
}

bool scan_transaction_command(struct scan *sc, struct classification *out)
{
    switch ((unsigned)sc->cur->word.id) {
    case WORD_BEGIN:
    case WORD_START:
        begin(sc, out);
        return true;
    case WORD_COMMIT:
    case WORD_END:
    case WORD_ROLLBACK:
    case WORD_ABORT:
        end_transaction(sc, out);
        return true;
    case WORD_SAVEPOINT:
    case WORD_RELEASE:
        savepoint(sc);
        return true;
    default:
        return false;
    }
}
