#include "slipringd/plan.h"

#include <jansson.h>
#include <string.h>

#include "slipringd/config/compose.h"
#include "slipringd/config/doors.h"

static json_t *
workers_array(const struct io_config *io)
{
	json_t *array = json_array();

	for (uint32_t i = 0; i < io->worker_count; i++)
		json_array_append_new(
		    array, json_pack("{s:i, s:s}", "cpu", (int)io->worker_cpus[i], "interface", io->interfaces[i]));
	return array;
}

static json_t *
open_ports_array(const struct config *config)
{
	struct problems open = { .count = 0 };
	json_t *array = json_array();

	doors_warn(config, &open);
	for (uint32_t i = 0; i < open.count; i++)
		json_array_append_new(array, json_string(open.list[i].text));
	return array;
}

bool
plan_print(const struct config *config, const struct io_profile *profile, FILE *out)
{
	static struct io_config io;
	struct error error;

	memset(&io, 0, sizeof io);
	if (compose_io(config, profile, &io, &error) != STATUS_OK) {
		fprintf(stderr, "slipringd: %s\n", error.text);
		return false;
	}
	json_t *plan = json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:b, s:b, s:i, s:I, s:I, s:o, s:o}",
	    "node_id", config->node_id,
	    "configuration", config->file,
	    "control_socket", config->control_socket,
	    "driver", profile->driver,
	    "spare_interface", io.spare,
	    "float_lcores", config->float_lcores,
	    "busy", config->idle == IDLE_BUSY,
	    "huge_pages", config->huge_pages != HUGE_PAGES_NO,
	    "control_cpu", (int)io.control_cpu,
	    "dpdk_bytes", (json_int_t)io.memory_mb << 20,
	    "items_bytes", (json_int_t)config->memory,
	    "workers", workers_array(&io),
	    "open_ports", open_ports_array(config));
	json_dumpf(plan, out, JSON_INDENT(2));
	fputc('\n', out);
	json_decref(plan);
	return true;
}
