/* Which descriptors clients and pools may take (core/admission.h). Worker's thread. */
#ifndef TANIST_CONTEXT_DESCRIPTORS_H
#define TANIST_CONTEXT_DESCRIPTORS_H

#include "proxy/core/admission.h"

struct worker;

/* Returns the first descriptor that the user must not take. */
int64_t descriptors_end(const struct worker *w, enum descriptor_user user);
/* Returns true if the next free descriptor is one that the user may take. */
bool descriptors_left(const struct worker *w, enum descriptor_user user);

#endif
