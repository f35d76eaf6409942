/* For the sake of which code a text pins its session. The result is a name that the operator can
 * list in stateless_functions. Pure. */
#ifndef TANIST_CORE_PIN_CAUSE_H
#define TANIST_CORE_PIN_CAUSE_H

#include "catalog.h"
#include "sqllex.h"

/* Returns true, and the language in out, if a DO or a CREATE FUNCTION of the text gives an interpreter
 * code that pins. cat may be NULL. */
bool pin_cause_language(struct slice sql, enum lex_syntax syntax, const struct catalog *cat,
                        char out[LEX_NAME_MAX + 1]);

/* Writes the first cause of a text that has TOUCH_FUNCTION, or "" if none has a name. cat may be NULL. */
void pin_cause_find(struct slice sql, enum lex_syntax syntax, const struct catalog *cat,
                    char out[LEX_NAME_MAX + 1]);

#endif
