/* A configuration of tanist in the making: sections with their settings, and notes about lines of another program's file that
 * have no place in it. Allocates; one thread. Without memory it says so at the end (draft_check).
 *
 * A line that cannot be translated has one of four outcomes:
 *   draft_note(harmless)  nothing is lost; listed at the end of the file
 *   draft_note()          the operator must decide; listed at the top and on stderr
 *   draft_restrict()      a protection that tanist lacks; like a note, and only loopback is served
 *   draft_refuse()        no correct file can be made; the import ends with an error */
#ifndef TANIST_PROXY_IMPORT_DRAFT_H
#define TANIST_PROXY_IMPORT_DRAFT_H

#include <stdio.h>

#include "replication/base/attrs.h"
#include "replication/base/err.h"
#include "proxy/conf/foreign.h"

struct draft;
struct source_line;

struct draft *draft_new(void) MUST_CHECK;
void draft_free(struct draft *d); /* NULL is fine */
/* Returns 0 if the draft can be printed, else the first refusal or the lack of memory. */
int draft_check(const struct draft *d, struct err *e) MUST_CHECK;
/* Records that an allocation of the caller failed. */
void draft_out_of_memory(struct draft *d);

/* Is there such a setting in sections of this kind? All others are for names that exist. */
bool draft_knows(const char *section, const char *name);
/* Can the file have a section of this name? If not, a note says so. */
bool draft_can_name(struct draft *d, const char *section, const struct source_line *at);

/* Sets or replaces a value; section is as in the file: "pool *". Returns false if tanist does not
 * take the value. That is a refusal for settings that protect or that say where to connect, and a
 * note for the others. at (NULL: none) is the line that the value comes from. */
bool draft_set(struct draft *d, const char *section, const char *name, const char *value,
               const struct source_line *at);
/* What the section has for it; NULL: nothing. */
const char *draft_get(const struct draft *d, const char *section, const char *name);
void draft_unset(struct draft *d, const char *section, const char *name);
/* All settings of a section are put into another one, over what that has. */
void draft_copy(struct draft *d, const char *from, const char *to);
/* Lines above a section; each call adds one. */
void draft_comment(struct draft *d, const char *section, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Why a line was not taken over, and what to do. harmless: nothing needs to be done. */
void draft_note(struct draft *d, const struct source_line *at, bool harmless, const char *fmt, ...)
    PRINTF_LIKE(4, 5);

/* Notes a protection of the source that tanist cannot enforce. */
void draft_restrict(struct draft *d, const struct source_line *at, const char *fmt, ...)
    PRINTF_LIKE(3, 4);
/* Was draft_restrict() called? Then listeners must stay on the loopback address. */
bool draft_is_restricted(const struct draft *d);
/* Makes the import fail. at may be NULL. Only the first refusal is kept. */
void draft_refuse(struct draft *d, const struct source_line *at, const char *fmt, ...)
    PRINTF_LIKE(3, 4);

/* A setting that another program's table knows: into `section` if that is given, else where the table says. Converts
 * durations and words, and notes what cannot be taken. */
void draft_take(struct draft *d, const struct foreign_name *f, const char *section,
                const char *value, const struct source_line *at);

/* file: what it was made from. */
void draft_print(const struct draft *d, const char *file, FILE *out);
/* Prints the notes that need a decision, as they stand at the top of the file but without "#". */
void draft_print_notes(const struct draft *d, FILE *out);

#endif
