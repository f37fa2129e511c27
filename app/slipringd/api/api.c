#include "slipringd/api/api.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/release.h"
#include "control/http.h"
#include "control/listen.h"
#include "control/openapi.h"
#include "control/percent.h"
#include "ring/slot.h"
#include "slipringd/api/body.h"
#include "slipringd/api/access.h"
#include "slipringd/api/cache_http.h"
#include "slipringd/api/cluster.h"
#include "slipringd/api/events.h"
#include "slipringd/api/inquiry.h"
#include "slipringd/api/keys.h"
#include "slipringd/api/metrics.h"
#include "slipringd/api/page.h"
#include "slipringd/api/progress.h"
#include "slipringd/api/reload.h"
#include "slipringd/api/replicas.h"
#include "slipringd/api/sweep.h"
#include "slipringd/clock.h"
#include "slipringd/live.h"
#include "slipringd/log.h"
#include "slipringd/logins.h"
#include "slipringd/refusals.h"
#include "slipringd/usocket.h"

enum { OK = 200, UNAVAILABLE = 503 };

struct api {
	struct api_config config;
	struct http *http;
	struct cache *cache;
	/* on the server's thread */
	struct api_view *view;
	struct api_events events;
	struct api_progress progress;
};

static void
get_health(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;
	bool healthy;

	(void)request;
	reply->json = api_body_health(&api->config, &healthy);
	reply->status = healthy ? OK : UNAVAILABLE;
}

static void
get_ready(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;
	bool ready;

	(void)request;
	reply->json = api_body_ready(api->view, &ready);
	reply->status = ready ? OK : UNAVAILABLE;
}

static void
get_stats(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_body_stats(&api->config);
}

static void
get_workers(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_body_workers(&api->config);
}

static void
get_metrics(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->type = "text/plain; version=0.0.4; charset=utf-8";
	reply->text = api_metrics(api->view, http_figures(api->http), &reply->text_len);
}

static void
get_sockets(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_body_sockets(&api->config);
}

static void
get_config(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_body_config(&api->config);
}

static void
post_reload(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_reload_post(&((struct api *)context)->config, request, reply);
}

static void
get_debug_vars(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_body_debug(api->view, http_figures(api->http));
}

static void
get_log_level(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)context;
	(void)request;
	reply->json = json_pack("{s:s}", "level", log_level_name(log_level_get()));
}

/* The body is the bare word: curl -X PUT -d debug. */
static void
put_log_level(void *context, const struct http_request *request, struct http_reply *reply)
{
	enum log_level level;
	char word[16] = "";

	size_t len = strcspn(request->body, "\r\n");
	if (len < sizeof word)
		memcpy(word, request->body, len);
	if (!log_level_parse(word, &level)) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "the body must be one of error, warn, info, debug");
		return;
	}
	/* Told at the more talkative of the two levels. */
	if (level > log_level_get())
		log_level_set(level);
	log_info("log level is now %s (%s %s)", log_level_name(level), request->who.by, request->who.name);
	log_level_set(level);
	live_publish_log_level(((struct api *)context)->config.node);
	get_log_level(context, request, reply);
}

static void
get_me(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)context;
	reply->json = json_pack("{s:s, s:s, s:s}", "name", request->who.name, "by", request->who.by, "scope",
	    scope_name(request->who.scope));
}

static void
get_me_can(void *context, const struct http_request *request, struct http_reply *reply)
{
	char method[16], path[1024];
	const char *tail;
	enum route_id route;

	(void)context;
	if (!http_query(request, "method", method, sizeof method) || !http_query(request, "path", path, sizeof path)) {
		http_refuse(reply, REFUSAL_BAD_REQUEST, "method and path must be given, as in ?method=GET&path=/stats");
		return;
	}
	route = route_find(method, path, &tail);
	if (route >= ROUTE_COUNT)
		http_refuse(reply, REFUSAL_UNKNOWN_PATH, "there is no such method and path");
	else
		reply->json = json_pack("{s:b, s:s}", "allowed", request->who.scope >= routes[route].scope, "scope",
		    scope_name(routes[route].scope));
}

static void
get_openapi(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)context;
	(void)request;
	reply->json = openapi_document(SLIPRING_VERSION);
}

/* --- the cluster ------------------------------------------------------------------------ */

static void
get_status(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	(void)request;
	reply->json = api_cluster_status(api->view);
	json_object_set_new(reply->json, "unready", api_unready_reasons(api->view));
	json_object_set_new(reply->json, "links", api_links(api->view->config));
	json_object_set_new(reply->json, "progress", api_progress_list(&api->progress, clock_ms()));
}

static void
post_progress(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_progress_post(&((struct api *)context)->progress, clock_ms(), request, reply);
}

static void
get_members(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)request;
	reply->json = api_cluster_members(((struct api *)context)->view);
}

static void
get_heartbeat(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)request;
	reply->json = api_cluster_heartbeat(((struct api *)context)->view);
}

static void
get_dist_metrics(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)request;
	reply->json = api_cluster_metrics(((struct api *)context)->view);
}

static void
get_ring(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_cluster_ring(((struct api *)context)->view, request, reply);
}

static void
get_owners(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_cluster_owners(((struct api *)context)->view, request, reply);
}

static void
get_events(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_events_get(&((struct api *)context)->events, request, reply);
}

static void
post_command(void *context, const struct http_request *request, struct http_reply *reply)
{
	api_cluster_command(((struct api *)context)->view, request, reply);
}

/* --- the cache -------------------------------------------------------------------------- */

/* Who owns the key, and by which epoch: for the reply's headers. */
static void
tell_owners(struct api *api, const struct http_request *request, struct http_reply *reply)
{
	char owners[API_OWNERS_SIZE];
	struct api_replicas replicas;
	uint8_t key[KEY_LEN_MAX + 1];
	size_t len = percent_decode(request->tail, strlen(request->tail), false, key, sizeof key);

	api_view_take_lately(api->view);
	if (len > KEY_LEN_MAX || !api->view->placed)
		return;
	api_view_owners(api->view, slot_of_key(view_of(key, (uint32_t)len)), owners);
	http_reply_header(reply, "Slipring-Owners", "%s", owners);
	http_reply_header(reply, "Slipring-Epoch", "%llu", (unsigned long long)api->view->snapshot.topology.epoch);
	replicas = api_replicas_of(api->view, view_of(key, (uint32_t)len));
	api_replicas_add_headers(reply, &replicas);
	api_replicas_free(&replicas);
}

/* False: refused. The cache would say "busy", which is no help to who looks for the reason. */
static bool
is_serving(struct api *api, struct http_reply *reply)
{
	const char *cause;

	api_view_take_lately(api->view);
	if (api_cluster_refusal(api->view))
		api_view_take(api->view); /* the cause may be gone by now */
	cause = api_cluster_refusal(api->view);
	http_note_cause(reply, api_cluster_cause(api->view));
	if (cause)
		http_refuse(reply, REFUSAL_NO_TOPOLOGY, cause);
	return !cause;
}

/* A read with ?local asks what this very node holds, and so needs no other node. */
static bool
may_read(struct api *api, const struct http_request *request, struct http_reply *reply)
{
	bool local = false;

	api_view_take_lately(api->view);
	return (api->view->placed && http_query_flag(request, "local", &local) && local) || is_serving(api, reply);
}

static void
get_cache(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (!may_read(context, request, reply))
		return;
	tell_owners(context, request, reply);
	api_cache_get(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
get_collection(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (may_read(context, request, reply))
		api_collection_get(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
put_collection(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (is_serving(context, reply))
		api_collection_put(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
put_cache(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (!is_serving(context, reply))
		return;
	tell_owners(context, request, reply);
	api_cache_put(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
delete_cache(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (!is_serving(context, reply))
		return;
	tell_owners(context, request, reply);
	api_cache_delete(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
get_keys(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	if (is_serving(api, reply))
		api_keys_list(api->view, api->cache, request, reply);
}

static void
post_batch(void *context, const struct http_request *request, struct http_reply *reply)
{
	if (request->route == ROUTE_BATCH_GET ? may_read(context, request, reply) : is_serving(context, reply))
		api_cache_batch(((struct api *)context)->cache, ((struct api *)context)->view, request, reply);
}

static void
post_sweep(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	if (is_serving(api, reply))
		api_sweep(api->view, api->cache, request, reply);
}

static void
inquire(void *context, const struct http_request *request, struct http_reply *reply)
{
	static const struct inquiry_kind *const kinds[ROUTE_COUNT] = {
		[ROUTE_HOT] = &inquiry_hot, [ROUTE_SLOW] = &inquiry_slow, [ROUTE_CLIENTS] = &inquiry_clients,
		[ROUTE_CLIENTS_KILL] = &inquiry_kill, [ROUTE_CLUSTER_STATS] = &inquiry_stats,
		[ROUTE_PREPARE_STOP] = &inquiry_save,
	};
	struct api *api = context;

	inquiry_start(kinds[request->route], api->view, api->cache, request, reply);
}

static void
get_openapi_yaml(void *context, const struct http_request *request, struct http_reply *reply)
{
	(void)context;
	(void)request;
	reply->type = "application/yaml";
	reply->text = openapi_yaml(SLIPRING_VERSION, &reply->text_len);
}

static const http_handler handlers[ROUTE_COUNT] = {
	[ROUTE_PAGE] = api_page_get,
	[ROUTE_PAGE_FILE] = api_page_get,
	[ROUTE_HEALTHZ] = get_health,
	[ROUTE_READYZ] = get_ready,
	[ROUTE_METRICS] = get_metrics,
	[ROUTE_STATS] = get_stats,
	[ROUTE_WORKERS] = get_workers,
	[ROUTE_SOCKETS] = get_sockets,
	[ROUTE_CONFIG] = get_config,
	[ROUTE_CONFIG_RELOAD] = post_reload,
	[ROUTE_DEBUG_VARS] = get_debug_vars,
	[ROUTE_LOG_LEVEL_GET] = get_log_level,
	[ROUTE_LOG_LEVEL_PUT] = put_log_level,
	[ROUTE_ME] = get_me,
	[ROUTE_ME_CAN] = get_me_can,
	[ROUTE_OPENAPI] = get_openapi,
	[ROUTE_OPENAPI_YAML] = get_openapi_yaml,
	[ROUTE_CLUSTER_STATUS] = get_status,
	[ROUTE_CLUSTER_MEMBERS] = get_members,
	[ROUTE_CLUSTER_RING] = get_ring,
	[ROUTE_CLUSTER_HEARTBEAT] = get_heartbeat,
	[ROUTE_CLUSTER_EVENTS] = get_events,
	[ROUTE_CLUSTER_JOIN] = post_command,
	[ROUTE_CLUSTER_LEAVE] = post_command,
	[ROUTE_CLUSTER_DRAIN] = post_command,
	[ROUTE_CLUSTER_UNDRAIN] = post_command, [ROUTE_CLUSTER_PAUSE] = post_command, [ROUTE_CLUSTER_RESUME] = post_command,
	[ROUTE_CLUSTER_PROBE] = post_command,
	[ROUTE_CLUSTER_STOP] = post_command,
	[ROUTE_CLUSTER_KEEP] = post_command,
	[ROUTE_CLUSTER_DISMISS] = post_command,
	[ROUTE_CLUSTER_FAILOVER] = post_command,
	[ROUTE_CLUSTER_RECOVER] = post_command,
	[ROUTE_OWNERS] = get_owners,
	[ROUTE_DIST_METRICS] = get_dist_metrics,
	[ROUTE_CACHE_GET] = get_cache,
	[ROUTE_CACHE_PUT] = put_cache,
	[ROUTE_CACHE_DELETE] = delete_cache,
	[ROUTE_COLLECTION_GET] = get_collection,
	[ROUTE_COLLECTION_PUT] = put_collection,
	[ROUTE_BATCH_GET] = post_batch,
	[ROUTE_BATCH_PUT] = post_batch,
	[ROUTE_BATCH_DELETE] = post_batch,
	[ROUTE_CACHE_KEYS] = get_keys,
	[ROUTE_EVICT] = post_sweep,
	[ROUTE_EXPIRE] = post_sweep,
	[ROUTE_CLEAR] = post_sweep,
	[ROUTE_CLUSTER_STATS] = inquire,
	[ROUTE_HOT] = inquire,
	[ROUTE_SLOW] = inquire,
	[ROUTE_CLIENTS] = inquire,
	[ROUTE_CLIENTS_KILL] = inquire,
	[ROUTE_PREPARE_STOP] = inquire,
	[ROUTE_PROGRESS] = post_progress,
};

static bool
works_while_loading(enum route_id route)
{
	return route == ROUTE_SOCKETS || (routes[route].scope == SCOPE_NONE && route != ROUTE_READYZ);
}

static void
dispatch(void *context, const struct http_request *request, struct http_reply *reply)
{
	struct api *api = context;

	if (api->config.condition->loading && !works_while_loading(request->route))
		api_progress_answer_loading(&api->config, request, reply);
	else if (api_allows_route(api->view, request, reply))
		handlers[request->route](context, request, reply);
}

_Static_assert((int)VALUE_LIST_MAX + 1 <= (int)HTTP_HOSTS_MAX, "the node's name and every host name fit");

static void
fill_http(struct api *api, struct http_config *http)
{
	const struct config *config = api->config.config;

	*http = (struct http_config){ .unix_fd = -1, .tcp_fd = -1, .security = api->config.security, .context = api,
		.report_login = logins_report, .report_refusal = refusals_report };
	http->hosts[http->host_count++] = config->node_id;
	for (uint32_t i = 0; i < config->control_host_names.count; i++)
		http->hosts[http->host_count++] = config->control_host_names.values[i];
	for (int i = 0; i < ROUTE_COUNT; i++)
		http->handlers[i] = dispatch;
}

/* The sockets, then the server, whose the sockets become. */
static enum status
start(struct api *api, struct error *error)
{
	const struct config *config = api->config.config;
	struct http_config http;

	fill_http(api, &http);
	http.unix_fd = usocket_listen(config->control_socket, error);
	if (http.unix_fd < 0)
		return error->status;
	if (*config->control_listen && (http.tcp_fd = listen_tcp(config->control_listen, error)) < 0)
		close(http.unix_fd);
	else if ((api->http = http_start(&http, error)))
		return STATUS_OK;
	unlink(config->control_socket);
	return error->status;
}

struct api *
api_start(const struct api_config *config, struct error *error)
{
	struct api *api = calloc(1, sizeof *api);

	if (!api) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the control plane");
		return NULL;
	}
	api->config = *config;
	api_events_init(&api->events, node_core(config->node));
	api->view = api_view_create(&api->config);
	if (!api->view)
		error_set(error, STATUS_NO_MEMORY, "no memory for the control plane");
	else
		api->cache = cache_start(config->node, error);
	if (api->cache && start(api, error) == STATUS_OK)
		return api;
	if (api->cache)
		cache_stop(api->cache);
	cache_free(api->cache);
	free(api->view);
	free(api);
	return NULL;
}

void
api_stop(struct api *api)
{
	if (!api)
		return;
	cache_stop(api->cache); /* whoever waits for it is answered; later comers are refused */
	http_stop(api->http);
	cache_free(api->cache);
	free(api->view);
	unlink(api->config.config->control_socket);
	free(api);
}
