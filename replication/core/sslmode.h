/* How well a libpq connection is protected. Pure. Source: "SSL Support" in the libpq chapter of the
 * PostgreSQL manual. */
#ifndef TANIST_CORE_SSLMODE_H
#define TANIST_CORE_SSLMODE_H

/* From the weakest to the strictest. */
enum sslmode {
    SSLMODE_DISABLE = 1,
    SSLMODE_ALLOW,
    SSLMODE_PREFER,
    SSLMODE_REQUIRE,
    SSLMODE_VERIFY_CA,
    SSLMODE_VERIFY_FULL
};

/* Returns libpq's word for the mode. */
const char *sslmode_name(enum sslmode mode);

/* Returns what libpq does with this value of sslmode, which may be empty. With a file of
 * authorities, require verifies too. A word that libpq does not know counts as its default. */
enum sslmode sslmode_in_effect(const char *word, bool has_authority);

#endif
