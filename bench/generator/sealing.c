/* Seals the measured frames. The keys are stored, and the counters read, in clear text. */
#include "bench/generator/generator.h"

void
sealing_set_time(struct generator *g, uint64_t tsc)
{
	sealer_set_time(&g->sealer, (tsc - g->challenged_tsc) / (g->tsc_hz / 1000));
}

static bool
take_challenge(struct generator *g, const uint8_t *frame, uint32_t len)
{
	g->challenged_tsc = rte_rdtsc();
	return sealer_take_challenge(&g->sealer, frame, len);
}

void
sealing_meet(struct generator *g)
{
	uint8_t frame[FRAME_LEN_MAX];
	struct template get;
	uint16_t len;

	sealer_init(&g->sealer);
	CHECK(template_init(&get, &g->options.link, g->client, OP_GET, 1, 0));
	template_write(&get, frame, 0, 0, &(const uint32_t){ 0 }, g->slots);
	len = sealer_seal(&g->sealer, &g->options.link, frame, get.len);
	if (g->options.checksums)
		frame_checksum(frame, len);
	nic_ask(g, frame, len, take_challenge, "the server does not have the benchmarks' shared key");
}
