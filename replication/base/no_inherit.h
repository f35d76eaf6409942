/* Keeps this process's descriptors from the programs that it starts. */
#ifndef TANIST_BASE_NO_INHERIT_H
#define TANIST_BASE_NO_INHERIT_H

/* Marks every descriptor above the standard ones as close-on-exec. Call it before each start of a
 * program, because libraries such as libcurl open theirs without that flag. */
void no_inherit(void);

#endif
