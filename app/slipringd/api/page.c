#include "slipringd/api/page.h"

#include <stdlib.h>
#include <string.h>

/*
 * The page holds a token. So it may load from and talk to this node only, may not be framed, and may not submit a form.
 * Trusted types make the browser refuse every attempt to turn a string into markup.
 */
static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

_Static_assert(sizeof policy <= HTTP_HEADER_VALUE_SIZE, "the whole policy fits its header field");

static const struct api_page_file *
find_file(const char *name)
{
	for (const struct api_page_file *file = api_page_files; file->name; file++)
		if (strcmp(file->name, name) == 0)
			return file;
	return NULL;
}

/* A client that asks for JSON has no use for the page, so it gets an error that points to the list of routes. */
static bool
wants_json(const struct http_request *request)
{
	const char *accept = http_header(request, "Accept");

	return accept && strstr(accept, "application/json") && !strstr(accept, "text/html");
}

void
api_page_get(void *context, const struct http_request *request, struct http_reply *reply)
{
	const struct api_page_file *file = find_file(request->tail ? request->tail : "index.html");

	(void)context;
	if (!file || wants_json(request)) {
		http_refuse(reply, REFUSAL_UNKNOWN_PATH, "no such path; /openapi.json lists them");
		return;
	}
	reply->text = malloc(file->len);
	if (!reply->text) {
		http_refuse(reply, REFUSAL_OUT_OF_MEMORY, "no memory for the page");
		return;
	}
	memcpy(reply->text, file->bytes, file->len);
	reply->text_len = file->len;
	reply->type = file->type;
	http_reply_header(reply, "Content-Security-Policy", "%s", policy);
	http_reply_header(reply, "Referrer-Policy", "no-referrer");
}
