/* Any text as a redis.conf: the YAML that comes out is accepted. */
#include <stdlib.h>
#include <string.h>

#include "app/slipringd/config/config.h"
#include "app/slipringd/config/redis_conf.h"
#include "base/check.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static char yaml[1 << 16], notes[1 << 10];
	static struct config config;
	const struct schema schema = config_schema(1ull << 40);
	FILE *out = fmemopen(yaml, sizeof yaml, "w"), *said = fmemopen(notes, sizeof notes, "w");
	char *text = strndup((const char *)data, size);
	struct problems problems = { 0 };

	CHECK(out && said && text);
	if (redis_conf_convert("fuzz", text, out, said) == REDIS_CONF_CONVERTED) {
		fflush(out);
		memset(&config, 0, sizeof config);
		schema_read_yaml(&schema, "converted", yaml, (size_t)ftell(out), &config, config.origins, &problems);
		CHECK(problems.count == 0);
	}
	fclose(out);
	fclose(said);
	free(text);
	return 0;
}
