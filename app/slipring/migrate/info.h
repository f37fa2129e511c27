/*
 * info.h - reads the text of Redis' INFO. What is missing is a view without data, or 0.
 *
 * Threads: any. Memory: none.
 */
#ifndef SLIPRING_MIGRATE_INFO_H
#define SLIPRING_MIGRATE_INFO_H

#include "base/bytes.h"

struct view info_value(struct view info, const char *name);
uint64_t info_number(struct view info, const char *name);
bool info_says(struct view info, const char *name, const char *value);

/* Takes the next line like "db3:keys=5,expires=0", for the prefix "db", and leaves the rest in *info. */
bool info_next_row(struct view *info, const char *prefix, uint64_t *number, struct view *row);
struct view row_value(struct view row, const char *name);
uint64_t row_number(struct view row, const char *name);

/* Takes the text up to the next separator, and leaves what follows the separator in *rest. */
struct view info_split(struct view *rest, char separator);

#endif
