#include "scene.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "grammar.h"

static void expand(struct gen *g, const char *rule, struct buf *out)
{
    grammar_expand(&(struct expansion){.prng = &g->prng, .n_clients = g->n_clients, .out = out},
                   rule);
}

void scene_setup(struct gen *g, const char *kind, struct buf *out)
{
    char rule[64];
    snprintf(rule, sizeof(rule), "%s.setup", kind);
    expand(g, rule, out);
    buf_u8(out, 0);
}

struct scene scene_make(struct gen *g, const char *kind)
{
    struct scene scene = {.first = (int)prng_below(&g->prng, (unsigned)g->n_clients)};
    expand(g, kind, &scene.text);
    return scene;
}

/* Returns what follows the word, or NULL if the line begins otherwise. */
static const char *behind(const char *line, const char *word)
{
    const size_t n = strlen(word);
    return strncmp(line, word, n) == 0 ? line + n + (line[n] == ' ') : NULL;
}

static void act(struct gen *g, const char *line, struct step *out)
{
    const char *options = behind(line + 1, "!login"), *cancelled = behind(line + 1, "!cancel");
    const char *terminated = behind(line + 1, "!terminate");
    const bool extended = islower((unsigned char)line[0]) && prng_once(&g->prng, 2);
    if (options) {
        out->kind = STEP_LOGIN;
        buf_cstr(&out->bytes, "options");
        buf_cstr(&out->bytes, options);
    } else if (cancelled || terminated) {
        step_add_statement(out, cancelled ? cancelled : terminated, extended);
        out->signal = cancelled ? "pg_cancel_backend" : "pg_terminate_backend";
    } else {
        BUG_ON(line[1] != ' ');
        step_add_statement(out, line + 2, extended);
    }
}

void scene_next(struct scene *scene, struct gen *g, struct step *out)
{
    char *line = (char *)scene->text.p + scene->at;
    char *end = memchr(line, '\n', scene->text.n - scene->at);
    BUG_ON(!end);
    *end = '\0';
    scene->at += (size_t)(end - line) + 1;
    if (strcmp(line, "!settle") == 0) {
        *out = (struct step){.kind = STEP_SETTLE};
    } else if (strcmp(line, "!pause") == 0) {
        *out = (struct step){.kind = STEP_PAUSE};
    } else {
        const int actor = tolower((unsigned char)line[0]) - 'a';
        BUG_ON(actor < 0 || actor >= g->n_clients);
        *out = (struct step){.kind = STEP_BATCH, .client = (scene->first + actor) % g->n_clients};
        act(g, line, out);
    }
}
