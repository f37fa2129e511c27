/*
 * typos.h - recognizes mistyped rules, such as "+get,-flushall", which would not deny what they are meant to.
 *
 * Threads: any. Memory: views into the rule.
 */
#ifndef ACL_TYPOS_H
#define ACL_TYPOS_H

#include "base/view.h"

/* Whether a text has only the characters of a command's or a category's name. */
bool typo_is_one_name(struct view text);
/* Whether a name looks like that of a module's command, such as json.set. */
bool typo_is_module_command(struct view name);
/* Whether a minus follows a character that no name has, such as a comma. */
bool typo_has_glued_denial(struct view name);
/* Whether a minus follows a no-break space. A pattern may have any other character. */
bool typo_is_in_pattern(struct view rule);

#endif
