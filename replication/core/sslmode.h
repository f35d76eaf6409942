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

/* What a connection string demands of a server. Zeroed: unknown. */
struct protection {
    enum sslmode mode;
    /* The certificate is checked against revocation lists. */
    bool lists;
};

/* Returns the protection that the keywords of a connection string give, or zeroed if it is NULL. */
struct protection sslmode_protection(const char *conninfo);
/* Returns true if `has` lacks anything that `floor` demands. */
bool sslmode_is_weaker(struct protection has, struct protection floor);

/* Returns libpq's word for the mode. */
const char *sslmode_name(enum sslmode mode);

/* Returns what libpq does with this value of sslmode, which may be empty. With a file of
 * authorities, require verifies too. A word that libpq does not know counts as its default. */
enum sslmode sslmode_in_effect(const char *word, bool has_authority);

#endif
