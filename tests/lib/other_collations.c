/* Preloaded into a server, it stands in for another version of libc, or with ICU_GET_VERSION of ICU. */
#include <locale.h>
#include <stdint.h>
#include <string.h>

#ifdef ONLY_TAILORED

#include <dlfcn.h>

/* As in ICU 72 and 73, the root order keeps its version. The third number is 0 for that order. */
void ICU_GET_VERSION(const void *collator, uint8_t version[4]);
void ICU_GET_VERSION(const void *collator, uint8_t version[4])
{
    const union {
        void *address;
        typeof(ICU_GET_VERSION) *call;
    } real = {dlsym(RTLD_NEXT, __func__)};
    real.call(collator, version);
    if (version[2])
        version[2]++;
}

#elif defined(ICU_GET_VERSION)

/* ICU's symbols end in its major version, so the test gives the name. */
void ICU_GET_VERSION(const void *collator, uint8_t version[4]);
void ICU_GET_VERSION(const void *collator, uint8_t version[4])
{
    (void)collator;
    memcpy(version, (const uint8_t[]){199, 1, 0, 0}, 4);
}

#else

const char *gnu_get_libc_version(void);
const char *gnu_get_libc_version(void)
{
    return "2.99";
}

int strcoll(const char *s1, const char *s2)
{
    return strcmp(s1, s2);
}

int strcoll_l(const char *s1, const char *s2, locale_t l)
{
    (void)l;
    return strcmp(s1, s2);
}

#endif
