/* The files that `tanist init` reads and writes on this machine. */
#include "cli_init.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/guarded_open.h"
#include "replication/pg/passfile.h"
#include "proxy/conf/system_paths.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/wire/crypto.h"

/* In C23, <libgen.h> of musl 1.2.3 contradicts the basename() of its <string.h>. */
char *dirname(char *path);

enum { PASSWORD_BYTES = 24 };

/* ---- Places ---- */

static bool locate_hooks(struct cli_init *in)
{
    /* The first is that of an installation, the others are those of a build in the source tree. */
    static const char *const places[] = {"../share/tanist", "../contrib", "../../contrib"};
    char program[PATH_MAX], path[PATH_MAX], found[PATH_MAX];
    if (!realpath("/proc/self/exe", program) || !str_copy(in->program, INIT_PATH_MAX, program))
        return cli_init_fail("cannot find the path of this program. Check that /proc is mounted");
    const char *folder = dirname(program);
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        (void)snprintf(path, sizeof path, "%s/%s/hooks/setup", folder, places[i]);
        if (access(path, F_OK) == 0 && realpath(dirname(path), found) &&
            str_copy(in->facts.hooks, INIT_PATH_MAX, found))
            return true;
    }
    return cli_init_fail(
        "there is no %s/%s/hooks/setup. Install tanist's package, or run make install", folder,
        places[0]);
}

static bool locate_conf(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    const char *given = in->cli.src.file ? in->cli.src.file : SYSTEM_CONF_FILE;
    char path[PATH_MAX];
    struct strbuf b;
    strbuf_init(&b, f->path, sizeof f->path);
    if (*given != '/' && getcwd(path, sizeof path))
        strbuf_addf(&b, "%s/", path);
    strbuf_adds(&b, given);
    if (b.truncated || *f->path != '/' || strchr(f->path, '\n'))
        return cli_init_fail("the path %s cannot be used. Name another file with -c", given);
    in->cli.src.file = f->path;
    (void)str_copy(path, sizeof path, f->path);
    (void)str_copy(f->folder, sizeof f->folder, dirname(path));
    if (access(f->folder, W_OK) == 0)
        return true;
    return cli_init_fail("cannot write in %s: %s. %s, or name another file with -c", f->folder,
                         strerror(errno),
                         errno == ENOENT ? "Make that folder" : "Run this with sudo");
}

/* The service reads only the system's file. With another file, the daemon runs as init's user. */
static bool locate_owner(struct cli_init *in)
{
    const bool for_service = geteuid() == 0 && strcmp(in->facts.path, SYSTEM_CONF_FILE) == 0;
    const struct passwd *user = for_service ? getpwnam("tanist") : NULL;
    if (!user)
        user = getpwuid(geteuid());
    if (!user)
        return cli_init_fail("this user has no name. Add it to /etc/passwd");
    (void)str_copy(in->owner, sizeof in->owner, user->pw_name);
    in->uid = user->pw_uid;
    in->gid = user->pw_gid;
    return true;
}

bool cli_init_locate(struct cli_init *in)
{
    return locate_hooks(in) && locate_conf(in) && locate_owner(in);
}

/* ---- Reading and writing ---- */

bool cli_init_read(const char *path, char text[CLI_INIT_FILE_MAX])
{
    FILE *file = guarded_fopen(path);
    text[0] = '\0';
    if (!file)
        return errno == ENOENT || cli_init_fail("cannot read %s: %s", path, strerror(errno));
    text[fread(text, 1, CLI_INIT_FILE_MAX - 1, file)] = '\0';
    const int error = ferror(file) ? errno : feof(file) ? 0 : EFBIG;
    (void)fclose(file);
    return !error || cli_init_fail("cannot read %s: %s", path, strerror(error));
}

static bool sync_folder_of(char *path)
{
    const int fd = open(dirname(path), O_RDONLY | O_CLOEXEC);
    const bool synced = fd >= 0 && fsync(fd) == 0;
    if (fd >= 0)
        (void)close(fd);
    return synced;
}

/* Replaces a file by `old` and `added`, durably and at once. `rights` has the owner and the mode of a
 * new file. An existing file keeps its own, and a link keeps its target. */
static bool replace_file(const char *path, const char *old, const char *added, struct stat rights)
{
    char target[PATH_MAX], temporary[PATH_MAX + 8];
    const char *newline = *old && old[strlen(old) - 1] != '\n' ? "\n" : "";
    if (!realpath(path, target) || stat(target, &rights) != 0)
        (void)str_copy(target, sizeof target, path);
    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", target);
    const int fd = mkostemp(temporary, O_CLOEXEC);
    const bool written = fd >= 0 && dprintf(fd, "%s%s%s", old, newline, added) >= 0 &&
                         (geteuid() != 0 || fchown(fd, rights.st_uid, rights.st_gid) == 0) &&
                         fchmod(fd, rights.st_mode & 0777) == 0 && fsync(fd) == 0 &&
                         rename(temporary, target) == 0 && sync_folder_of(target);
    const int error = errno;
    if (fd >= 0) {
        (void)close(fd);
        (void)unlink(temporary);
    }
    return written || cli_init_fail("cannot write %s: %s", path, strerror(error));
}

bool cli_init_read_password(struct cli_init *in)
{
    char path[PATH_MAX], text[CLI_INIT_FILE_MAX], problem[INIT_PATH_MAX];
    struct stat st;
    struct strbuf b;
    (void)snprintf(path, sizeof path, "%s/pgpass", in->facts.folder);
    if (stat(path, &st) != 0)
        return true;
    if (st.st_uid != in->uid)
        return cli_init_fail("%s must belong to the daemon's user. Run chown %s on it", path,
                             in->owner);
    if (passfile_problem(path, false, problem, sizeof problem))
        return cli_init_fail("%s", problem);
    if (!cli_init_read(path, text))
        return false;
    strbuf_init(&b, in->password, sizeof in->password);
    init_files_password(text, &b);
    crypto_wipe(text, sizeof text);
    return !b.truncated ||
           cli_init_fail("the password in %s is too long. Choose a shorter one", path);
}

bool cli_init_make_password(struct cli_init *in)
{
    uint8_t bytes[PASSWORD_BYTES];
    struct strbuf b;
    if (crypto_random(bytes, sizeof bytes) != 0)
        return cli_init_fail("OpenSSL gives no random numbers");
    strbuf_init(&b, in->password, sizeof in->password);
    for (size_t i = 0; i < sizeof bytes; i++)
        strbuf_addf(&b, "%02x", bytes[i]);
    crypto_wipe(bytes, sizeof bytes);
    return true;
}

bool cli_init_make_verifier(const struct cli_init *in, char out[SCRAM_VERIFIER_TEXT_MAX])
{
    char salt[SCRAM_SALT_DEFAULT];
    struct scram_verifier v;
    BUG_ON(!*in->password);
    if (crypto_random(salt, sizeof salt) != 0 ||
        scram_verifier_make(slice_of(in->password), (struct slice){salt, sizeof salt},
                            SCRAM_ITERATIONS_DEFAULT, &v) != 0)
        return cli_init_fail("OpenSSL cannot hash the password");
    scram_verifier_format(&v, out);
    return true;
}

bool cli_init_store_password(struct cli_init *in)
{
    char path[PATH_MAX], old[CLI_INIT_FILE_MAX], line[2 * INIT_VALUE_MAX];
    BUG_ON(*in->password);
    if (!cli_init_make_password(in))
        return false;
    (void)snprintf(path, sizeof path, "%s/pgpass", in->facts.folder);
    (void)snprintf(line, sizeof line, "*:*:*:tanist:%s\n", in->password);
    const struct stat rights = {.st_uid = in->uid, .st_gid = in->gid, .st_mode = 0600};
    const bool stored = cli_init_read(path, old) && replace_file(path, old, line, rights);
    crypto_wipe(old, sizeof old);
    crypto_wipe(line, sizeof line);
    return stored;
}

bool cli_init_write_conf(struct cli_init *in)
{
    const struct init_facts *f = &in->facts;
    char old[CLI_INIT_FILE_MAX];
    BUG_ON(f->file == INIT_FILE_FOREIGN);
    if (!cli_init_read(f->path, old))
        return false;
    if (strcmp(old, init_host_text(&f->local, INIT_TEXT_CONF)) != 0)
        return cli_init_fail("%s has changed since the plan was made", f->path);
    return replace_file(f->path, "", init_host_text(&f->local, INIT_TEXT_NEW_CONF),
                        (struct stat){.st_mode = 0644});
}

bool cli_init_add_coordination(struct cli_init *in)
{
    const struct init_facts *f = &in->facts;
    char old[CLI_INIT_FILE_MAX], added[INIT_FILES_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, added, sizeof added);
    init_files_coordination(f, &b);
    BUG_ON(b.truncated);
    return cli_init_read(f->path, old) &&
           replace_file(f->path, old, added, (struct stat){.st_mode = 0644});
}
