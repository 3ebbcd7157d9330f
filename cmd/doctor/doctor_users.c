/* doctor_users.c: what another user may do in a directory.
 *
 * The tools may be linked statically, so they cannot ask the name service. A user or group that the local files lack gets the benefit
 * of the doubt. */
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/doctor/doctor.h"

/* Returns the user's name, or NULL. */
static const char *find_user(uid_t uid, gid_t *gid) {
    FILE *file = fopen("/etc/passwd", "re");
    const char *name = NULL;
    for (const struct passwd *p; file && !name && (p = fgetpwent(file));)
        if (p->pw_uid == uid) {
            name = cmd_doctor_text("%s", p->pw_name);
            *gid = p->pw_gid;
        }
    if (file)
        fclose(file);
    return name;
}

static bool may_be_member(uid_t uid, gid_t gid) {
    gid_t own = 0;
    const char *name = find_user(uid, &own);
    if (!name || own == gid)
        return name || gid != 0;
    FILE *file = fopen("/etc/group", "re");
    bool is_known = false, is_listed = false;
    for (const struct group *g; file && (g = fgetgrent(file));) {
        is_known |= g->gr_gid == gid;
        for (char **member = g->gr_mem; g->gr_gid == gid && *member; member++)
            is_listed |= strcmp(*member, name) == 0;
    }
    if (file)
        fclose(file);
    return is_listed || !is_known;
}

bool cmd_doctor_is_local_user(uid_t user) {
    gid_t gid;
    return find_user(user, &gid) != NULL;
}

bool cmd_doctor_may_use(uid_t user, const char *directory, mode_t needed) {
    struct stat st;
    if (user == 0 || stat(directory, &st) != 0)
        return true;
    if (user == getuid()) /* the kernel knows best; the check of space reports a read-only disk */
        return access(directory, needed & S_IWOTH ? W_OK | X_OK : X_OK) == 0 || errno != EACCES;
    if (st.st_uid == user)
        return (st.st_mode >> 6 & needed) == needed;
    return (st.st_mode & needed) == needed || ((st.st_mode >> 3 & needed) == needed && may_be_member(user, st.st_gid));
}
