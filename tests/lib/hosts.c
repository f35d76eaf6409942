/* A name server for tests, preloaded into the daemon by Hosts.pm. nss_wrapper cannot be silent, and rereads its file without a lock.
 *
 * The answer for NAME is the file $TEST_HOSTS/NAME: numeric addresses, "fail" or "silent"; "slow" before them takes a second.
 * Names without a file are looked up as usual.
 * Each lookup appends one byte to NAME.lookups, and a silent one to NAME.silent. */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SILENCE_S = 600 };

static FILE *open_file(const char *name, const char *suffix, const char *mode)
{
    char path[4096];
    const char *dir = getenv("TEST_HOSTS");
    snprintf(path, sizeof(path), "%s/%s%s", dir ? dir : "/nonexistent", name, suffix);
    return fopen(path, mode);
}

static void count(const char *name, const char *suffix)
{
    FILE *file = open_file(name, suffix, "ae");
    if (!file)
        return;
    fputc('.', file);
    fclose(file);
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    int (*next)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    *(void **)&next = dlsym(RTLD_NEXT, "getaddrinfo");
    FILE *answer = name ? open_file(name, "", "re") : NULL;
    if (!answer)
        return next(name, service, req, pai);
    count(name, ".lookups");
    char word[64];
    struct addrinfo **tail = pai;
    *pai = NULL;
    while (fscanf(answer, "%63s", word) == 1 && strcmp(word, "fail") != 0) {
        if (strcmp(word, "silent") == 0) {
            count(name, ".silent");
            sleep(SILENCE_S);
        } else if (strcmp(word, "slow") == 0) {
            sleep(1);
        } else if (next(word, service, req, tail) == 0) {
            while (*tail)
                tail = &(*tail)->ai_next;
        }
    }
    fclose(answer);
    return *pai ? 0 : EAI_AGAIN;
}
