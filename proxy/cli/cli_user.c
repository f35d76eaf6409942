#include "cli_user.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool cli_user_become_daemon(const char *state_dir, const char *conf_file)
{
    struct stat st;
    const bool by_file = conf_file && stat(conf_file, &st) == 0 && st.st_uid != 0;
    if (geteuid() != 0 || (!by_file && (stat(state_dir, &st) != 0 || st.st_uid == 0)))
        return true;
    const struct passwd *user = getpwuid(st.st_uid);
    if (!user || (setenv("HOME", user->pw_dir, 1) == 0 && unsetenv("SSH_AUTH_SOCK") == 0 &&
                  initgroups(user->pw_name, user->pw_gid) == 0 && setgid(user->pw_gid) == 0 &&
                  setuid(user->pw_uid) == 0))
        return true;
    fprintf(stderr, "tanist: cannot become the user %s: %s. Run this as that user\n", user->pw_name,
            strerror(errno));
    return false;
}
