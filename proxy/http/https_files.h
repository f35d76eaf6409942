/* The certificate and key of HTTPS, as libmicrohttpd wants them. Manager's thread; it reads files. */
#ifndef TANIST_PROXY_HTTP_HTTPS_FILES_H
#define TANIST_PROXY_HTTP_HTTPS_FILES_H

#include <stdint.h>

#include "replication/base/err.h"
#include "httpd.h"

struct config;

/* Zeroed: plain HTTP. */
struct https_files {
    /* Its texts are owned. */
    struct httpd_tls pem;
    /* What https_files_stamp() returned before the files were read. */
    uint64_t stamp;
};

/* Returns a number that changes when one of the two files does, or 0 for plain HTTP. */
uint64_t https_files_stamp(const struct config *c);

/* Reads the files, and checks that a server can start with them. `out` is zeroed after an error. */
int https_files_read(const struct config *c, struct https_files *out, struct err *e) MUST_CHECK;

/* Wipes the key, frees both texts, and zeroes the struct. */
void https_files_clear(struct https_files *f);

#endif
