/*
 * database.h - a connection's database: SELECT, and the prefix that its keys get (base/database.h).
 *
 * How: parsers work with names, and each request notes the database that is selected when it is made. At the end of a
 *   pass its keys are copied behind their prefixes. So a pass may have several databases, as a transaction does.
 *   The key of a listing or of a delegated request gets the prefix too, which tells its executor the database.
 * Numbers: clients name a database by its number, but resp.database is a second number for database 0.
 * Threads: the connection's worker. Memory: a piece of the connection's, so a pass that has used it must settle.
 */
#ifndef PROTO_RESP_DATABASE_H
#define PROTO_RESP_DATABASE_H

#include "proto/resp/resp.h"

/* Returns RESP_REPLY_OK and sets *database, or the reason why a client cannot have the one of this number. */
enum resp_reply_code resp_database_of(const struct database_rules *rules, int64_t number, uint8_t *database);
/* The same for the argument of SELECT. */
enum resp_reply_code resp_select(const struct database_rules *rules, struct view argument, uint8_t *database);
/* The database that is selected after the commands of a transaction. */
uint8_t resp_database_after(const struct database_rules *rules, struct view commands, uint8_t database);

/* Of a command that is not whole, only the first key counts. */
bool resp_names_empty_key(const struct resp_command *command, const struct resp_args *args, bool is_whole);

/* Before a pass is parsed: gives back the keys of the one before, if they took much memory. */
void resp_trim_keys(struct resp_memory *memory, struct blocks *blocks);
/* After a pass is parsed. If there is no memory, an error replaces its requests, and the connection ends. */
void resp_prefix_keys(struct stream_pass *pass);

#endif
