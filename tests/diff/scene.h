/* Scenes: random scripts for several clients, for what independent statements would hardly meet.
 *
 * A kind of scene has two rules in scene_rules.c. "KIND.setup" creates its objects in the schema app,
 * and "KIND" yields a script. The letters a to f stand for random clients. A script has these lines:
 *
 *   a SQL           a sends SQL by one of the two protocols
 *   A SQL           a sends it as a Query
 *   a!login [OPT]   a begins a new session, with OPT as its parameter `options`
 *   a!cancel SQL    SQL sleeps in a's session, and the next client cancels it by a's process id
 *   a!terminate SQL the same with pg_terminate_backend()
 *   !settle         replicas catch up, and tanist learns that
 *   !pause          replicas pause their replay */
#ifndef TANIST_DIFF_SCENE_H
#define TANIST_DIFF_SCENE_H

#include "gen.h"

struct scene {
    struct buf text;
    /* The next line begins here. */
    size_t at;
    /* This client plays a. */
    int first;
};

/* Appends the definitions of a kind, and a NUL. An unknown kind ends the program. */
void scene_setup(struct gen *g, const char *kind, struct buf *out);
/* Returns a new script. The caller frees its text. */
struct scene scene_make(struct gen *g, const char *kind);
/* Makes the step of the next line. There must be one: at < text.n. */
void scene_next(struct scene *scene, struct gen *g, struct step *out);

#endif
