/* sudo.h - lets an ordinary user deploy a table through sudo, without the other rights of root (ADD-ONS.md L59).
 *
 *   shop ALL=(root) NOPASSWD: /usr/bin/dlockctl job apply --table shop --user shop --remove -
 *
 * That user writes the file. With a careless line in sudoers, it also appends words, or turns a path into a link.
 * So root looks at no path that comes from there, because even a refusal would tell something about that path.
 * A failure ends dlockctl. */
#pragma once

#include <pwd.h>

#include "dlockctl/tool.h"

/* Between these two calls, this process has only the rights of the user. It must be root before.
 * It must hold no lock, because the user can stop it meanwhile. */
void sudo_become_user(const struct passwd *user);
void sudo_become_root(void);

/* Refuses the options with which a deploy user could make root connect to another server. */
void sudo_check_options(const struct tool *tool);
/* Returns NULL, or why a deploy user cannot have this name. systemd pastes it unescaped for specifiers such as %J,
 * also into a shell line that an administrator's drop-in runs as root. */
const char *sudo_check_name(const struct tool *tool, const char *job_name);
/* As cron_load(), but a deploy user gets only the files that it can read itself. */
const char *sudo_load_file(const struct tool *tool, const char *path);
