/*
 * client_line.h - a connection as a line of CLIENT LIST, and filters for such lines.
 *
 * Format: fields "name=value" with a blank between them. No value has a blank.
 * A filter is such a line too, and matches if each of its fields does. Most must be equal to the connection's. Others:
 *   host    the address without its port
 *   type    normal or pubsub
 *   maxage  the connection has been open for so many seconds or more
 *   spare   the connection has another id
 * Threads: any. Memory: borrowed.
 */
#ifndef INSIGHT_CLIENT_LINE_H
#define INSIGHT_CLIENT_LINE_H

#include "base/bytes.h"

enum { CLIENT_FILTER_SIZE = 1024 };

/* Takes the next line from some, without its line end. Returns false if no whole one is left. */
bool client_lines_next(struct view *lines, struct view *line);
/* Takes the next field from a line. */
bool client_line_next(struct view *line, struct view *name, struct view *value);
/* Empty if the line has no such field. */
struct view client_line_field(struct view line, const char *name);
struct view client_line_type(struct view line);
/* Returns false if the text is no decimal number of at most 18 digits. */
bool client_line_number(struct view text, uint64_t *number);

/* Any value may be given. One that no line can have matches nothing. Seven fields fit into CLIENT_FILTER_SIZE. */
void client_filter_add(struct writer *filter, const char *name, struct view value);
void client_filter_add_number(struct writer *filter, const char *name, uint64_t value);
bool client_filter_matches(struct view filter, struct view line);

#endif
