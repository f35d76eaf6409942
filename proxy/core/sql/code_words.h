/* What a function that the catalog lacks may do, judged by the words of its body alone. Pure.
 *
 * The judgement stands in for the catalog graph only until the next load, and errs on the safe side:
 * a word counts in a string or a comment too. */
#ifndef TANIST_CORE_CODE_WORDS_H
#define TANIST_CORE_CODE_WORDS_H

#include "catalog.h"

/* Returns those of EFFECT_PINS and EFFECT_LOCKS that the text may have. EFFECT_PINS also stands for
 * the other effects that no command undoes, and EFFECT_LOCKS for an advisory lock of any kind. */
unsigned code_words_effects(struct slice text, const struct catalog *cat);

#endif
