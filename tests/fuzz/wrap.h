/* WRAP(name) declares the function that the linker puts in place of `name`, and the real one. The
 * Makefile finds the names in the sources. */
#ifndef TANIST_FUZZ_WRAP_H
#define TANIST_FUZZ_WRAP_H

#define WRAP(name) typeof(name) __real_##name, __wrap_##name

#endif
