#include "slipringd/api/database.h"

#include "slipringd/api/json.h"

bool
api_read_database(const struct http_request *request, struct http_reply *reply, uint8_t *database)
{
	uint64_t number = 0;
	char text[8];

	if (http_has_query(request, "database") && (!http_query(request, "database", text, sizeof text) ||
	    !api_parse_number(text, DATABASE_COUNT - 1, &number))) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "database must be a number from 0 to 15");
		return false;
	}
	*database = (uint8_t)number;
	return true;
}

/* A database that resp.database hides stays readable, so that a backup has its keys. */
bool
api_require_database(const struct api_view *view, uint8_t database, bool writes, struct http_reply *reply)
{
	if (database == 0)
		return true;
	if (!view->placed)
		http_refuse(reply, REFUSAL_NO_TOPOLOGY, "the cluster has no partition table yet; see /cluster/status");
	else if (writes && database == view->config->config->resp_database)
		http_refuse(reply, REFUSAL_NO_DATABASE, "resp.database gives this database's number to database 0, so "
		    "no client could select it; remove that setting");
	else
		return true;
	return false;
}
