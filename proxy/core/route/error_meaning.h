/* What a server's error means for routing. Pure. Only fields that are never translated count. */
#ifndef TANIST_CORE_ERROR_MEANING_H
#define TANIST_CORE_ERROR_MEANING_H

enum error_meaning {
    MEANS_TRY_PRIMARY = 1 << 0, /* of a replica: the primary may answer the same read */
    MEANS_NO_READ = 1 << 1,     /* no replica ever will */
    MEANS_RECOVERY = 1 << 2,    /* the primary would have done it even in a READ ONLY transaction */
    MEANS_SERVER_GOES = 1 << 3, /* as FATAL: not the session's fault, so it may go on elsewhere */
    MEANS_SERIALIZABLE = 1 << 4, /* of a replica: the session's default isolation allows no query */
    MEANS_HOST = 1 << 5          /* the fault is in the files of that machine */
};

struct msg_error;

/* Bits of enum error_meaning. */
unsigned error_meaning_of(const struct msg_error *m);

#endif
