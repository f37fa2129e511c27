/*
 * typos.h - finds the denials in a rule that was typed wrongly, such as "-flushall," or "-dangerous".
 *
 * Purpose: such a rule names no command, so by itself it would deny nothing. Released nodes have loaded such files, and
 *   a start must still load them. So the denials that the rule evidently means take effect, and its grants do not.
 * Threads: any. Memory: views into the rule.
 */
#ifndef ACL_TYPOS_H
#define ACL_TYPOS_H

#include "base/view.h"

/* Whether a name looks like that of a module's command, such as json.set. */
bool typo_is_module_command(struct view name);
/* Whether a text has only the characters of a command's or a category's name. */
bool typo_is_one_name(struct view text);

/* Goes through the names in a rule that begins with + or -. A name without a sign has that of the name before it. */
struct typo_walk {
	struct view rest;
	bool denies;
};

/* Takes the next name that has the sign -. Returns false at the end. */
bool typo_next_denial(struct typo_walk *walk, struct view *name);
/* What follows a no-break space in a pattern, if that begins with -. Otherwise the result is empty. */
struct view typo_behind_pattern(struct view rule);

#endif
