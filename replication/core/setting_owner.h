/* Which of PostgreSQL's settings are not the same on all nodes. Pure. */
#ifndef TANIST_CORE_SETTING_OWNER_H
#define TANIST_CORE_SETTING_OWNER_H

/* Returns NULL for a setting that all nodes share. For another, it returns a text that follows the
 * name: why it is not shared, and where to change it. The name is in lower case. */
const char *setting_owner(const char *name);

#endif
