#include "collection/hyperloglog.h"

#include <math.h>

enum { INDEX_BITS = 14, RANK_MAX = 64 - INDEX_BITS + 1, RANKS = 64 };
enum { ENCODING_AT = 4, COUNT_AT = 8 };
enum { SPARSE_RANK_MAX = 32, SPARSE_RUN_MAX = 4, SHORT_ZEROS_MAX = 64, SPLIT_LEN_MAX = 5 };

/* Registers with the same value, as a sparse value has them. */
struct run {
	uint32_t registers, rank;
	uint32_t len; /* in the value */
};

/* --- the format ------------------------------------------------------------------------------- */

static inline struct run
read_run(const uint8_t *at)
{
	if (*at & 0x80)
		return (struct run){ (*at & 3u) + 1, (*at >> 2 & 31u) + 1, 1 };
	if (*at & 0x40)
		return (struct run){ ((*at & 63u) << 8 | at[1]) + 1, 0, 2 };
	return (struct run){ *at + 1u, 0, 1 };
}

/* Returns the position behind it. An empty run takes no bytes. */
static uint8_t *
write_run(uint8_t *at, uint32_t registers, uint32_t rank)
{
	if (registers == 0)
		return at;
	if (rank == 0 && registers > SHORT_ZEROS_MAX)
		*at++ = (uint8_t)(0x40 | (registers - 1) >> 8);
	*at++ = (uint8_t)(rank > 0 ? 0x80 | (rank - 1) << 2 | (registers - 1) : registers - 1);
	return at;
}

/* Four registers share three bytes. */
static inline uint32_t
read_four(const uint8_t *value, uint32_t index)
{
	return load_le32(value + HLL_HEADER_LEN - 1 + index / 4 * 3) >> 8;
}

static inline void
write_four(uint8_t *value, uint32_t index, uint32_t four)
{
	uint8_t *at = value + HLL_HEADER_LEN + index / 4 * 3;

	store_le16(at, (uint16_t)four);
	at[2] = (uint8_t)(four >> 16);
}

static void
write_header(uint8_t *value, bool is_dense)
{
	store_le32(value, load_le32("HYLL"));
	store_le32(value + ENCODING_AT, !is_dense);
	store_le64(value + COUNT_AT, 1ull << 63);
}

enum hll_state
hll_check(struct view value)
{
	uint32_t registers = 0, at = HLL_HEADER_LEN;

	if (value.len < HLL_HEADER_LEN || memcmp(value.data, "HYLL", 4) != 0 || value.data[ENCODING_AT] > 1)
		return HLL_FOREIGN;
	if (hll_is_dense(value))
		return value.len == HLL_DENSE_LEN ? HLL_SOUND : HLL_FOREIGN;
	while (at < value.len && registers < HLL_REGISTERS) {
		struct run run;

		if (at + 1 == value.len && value.data[at] >> 6 == 1)
			return HLL_DAMAGED;
		run = read_run(value.data + at);
		registers += run.registers;
		at += run.len;
	}
	return at == value.len && registers == HLL_REGISTERS ? HLL_SOUND : HLL_DAMAGED;
}

struct view
hll_empty(void)
{
	static const uint8_t empty[] = { 'H', 'Y', 'L', 'L', 1, [HLL_HEADER_LEN - 1] = 0x80, 0x7f, 0xff };

	return view_of(empty, sizeof empty);
}

void
hll_merge(uint8_t registers[HLL_REGISTERS], struct view value)
{
	const uint8_t *at = value.data + HLL_HEADER_LEN;
	uint8_t ranks[HLL_REGISTERS];

	if (hll_is_dense(value)) { /* in two passes, which the compiler can vectorize */
		for (uint32_t i = 0; i < HLL_REGISTERS; i += 4) {
			const uint32_t four = read_four(value.data, i);

			store_le32(ranks + i,
			    (four & 63) | (four << 2 & 63 << 8) | (four << 4 & 63 << 16) | (four << 6 & 63 << 24));
		}
		for (uint32_t i = 0; i < HLL_REGISTERS; i++)
			registers[i] = ranks[i] > registers[i] ? ranks[i] : registers[i];
		return;
	}
	for (uint32_t first = 0; first < HLL_REGISTERS;) {
		const struct run run = read_run(at);

		for (uint32_t i = first; run.rank > 0 && i < first + run.registers; i++)
			registers[i] = run.rank > registers[i] ? (uint8_t)run.rank : registers[i];
		first += run.registers;
		at += run.len;
	}
}

/* Returns its length, or 0 if the registers do not suit this encoding. */
static uint32_t
compose_sparse(const uint8_t registers[HLL_REGISTERS], uint8_t *room)
{
	uint8_t *at = room + HLL_HEADER_LEN;

	for (uint32_t first = 0, end = 1; first < HLL_REGISTERS; first = end++) {
		const uint32_t rank = registers[first];

		while (rank == 0 && end + 8 <= HLL_REGISTERS && load_le64(registers + end) == 0)
			end += 8;
		while (end < HLL_REGISTERS && registers[end] == rank && (rank == 0 || end - first < SPARSE_RUN_MAX))
			end++;
		if (rank > SPARSE_RANK_MAX || (at = write_run(at, end - first, rank)) > room + HLL_SPARSE_MAX)
			return 0;
	}
	return (uint32_t)(at - room);
}

struct view
hll_compose(const uint8_t registers[HLL_REGISTERS], bool may_be_sparse, uint8_t room[HLL_DENSE_LEN])
{
	const uint32_t len = may_be_sparse ? compose_sparse(registers, room) : 0;

	write_header(room, len == 0);
	for (uint32_t i = 0; len == 0 && i < HLL_REGISTERS; i += 4) {
		const uint32_t bytes = load_le32(registers + i);

		write_four(room, i, (bytes & 63) | (bytes >> 2 & 63 << 6) | (bytes >> 4 & 63 << 12) |
		    (bytes >> 6 & 63 << 18));
	}
	return view_of(room, len > 0 ? len : HLL_DENSE_LEN);
}

/* --- adding ----------------------------------------------------------------------------------- */

/* MurmurHash64A by A. Appleby, with the seed that the format prescribes. */
static uint64_t
hash_element(struct view element)
{
	const uint64_t factor = 0xc6a4a7935bd1e995ull;
	const uint32_t whole = element.len & ~7u;
	uint64_t hash = 0xadc83b19ull ^ element.len * factor, tail = 0;

	for (uint32_t at = 0; at < whole; at += 8) {
		const uint64_t word = load_le64(element.data + at) * factor;

		hash = (hash ^ (word ^ word >> 47) * factor) * factor;
	}
	for (uint32_t at = element.len; at > whole; at--)
		tail = tail << 8 | element.data[at - 1];
	if (whole < element.len)
		hash = (hash ^ tail) * factor;
	hash = (hash ^ hash >> 47) * factor;
	return hash ^ hash >> 47;
}

static void
begin_change(struct hll *hll)
{
	if (hll->value.data == hll->room)
		return;
	hll->value.data = memcpy(hll->room, hll->value.data, hll->value.len);
	write_header(hll->room, hll_is_dense(hll->value));
}

static bool
raise_dense(struct hll *hll, uint32_t index, uint32_t rank)
{
	const uint32_t four = read_four(hll->value.data, index), shift = index % 4 * 6;

	if (rank <= (four >> shift & 63))
		return false;
	begin_change(hll);
	write_four(hll->room, index, (four & ~(63u << shift)) | rank << shift);
	return true;
}

static void __attribute__((noinline))
make_dense(struct hll *hll)
{
	uint8_t registers[HLL_REGISTERS] = { 0 };

	hll_merge(registers, hll->value);
	hll->value = hll_compose(registers, false, hll->room);
}

/* The register's run is split into up to three. */
static bool
raise_sparse(struct hll *hll, uint32_t index, uint32_t rank)
{
	uint8_t split[SPLIT_LEN_MAX], *end;
	uint32_t at = HLL_HEADER_LEN, before = index, len;
	struct run run;

	for (; (run = read_run(hll->value.data + at)).registers <= before; at += run.len)
		before -= run.registers;
	if (rank <= run.rank)
		return false;
	end = write_run(split, before, run.rank);
	end = write_run(end, 1, rank);
	end = write_run(end, run.registers - before - 1, run.rank);
	len = hll->value.len - run.len + (uint32_t)(end - split);
	if (rank > SPARSE_RANK_MAX || len > HLL_SPARSE_MAX) {
		make_dense(hll);
		return raise_dense(hll, index, rank);
	}
	begin_change(hll);
	memmove(hll->room + at + (end - split), hll->room + at + run.len, hll->value.len - at - run.len);
	memcpy(hll->room + at, split, (size_t)(end - split));
	hll->value.len = len;
	return true;
}

bool
hll_add(struct hll *hll, struct view element)
{
	const uint64_t hash = hash_element(element);
	const uint32_t rank = (uint32_t)__builtin_ctzll(hash >> INDEX_BITS | 1ull << (RANK_MAX - 1)) + 1;

	return (hll_is_dense(hll->value) ? raise_dense : raise_sparse)(hll, hash % HLL_REGISTERS, rank);
}

/* --- counting --------------------------------------------------------------------------------- */

/* The paper's sigma, which corrects for the share of registers that are 0. */
static double
correct_empty(double share)
{
	double sum = share, former = -1;

	for (double weight = 1; sum != former; weight *= 2) { // NOLINT(cert-flp30-c)
		former = sum;
		share *= share;
		sum += share * weight;
	}
	return sum;
}

/* Its tau, for the share of registers that can still rise. */
static double
correct_full(double share)
{
	double sum = 1 - share, former = -1, weight = 1;

	while (share > 0 && share < 1 && sum != former) {
		former = sum;
		share = sqrt(share);
		weight /= 2;
		sum -= (1 - share) * (1 - share) * weight;
	}
	return share > 0 ? sum / 3 : 0;
}

/* `counts` has how many registers have each value. */
static int64_t
estimate(const uint32_t counts[RANKS])
{
	const double all = HLL_REGISTERS, alpha = 0.5 / M_LN2;
	double sum = all * correct_full((all - counts[RANK_MAX]) / all), count;

	for (uint32_t rank = RANK_MAX + 1; rank < RANKS; rank++)
		if (counts[rank] > 0)
			return -1;
	if (counts[0] == HLL_REGISTERS)
		return 0;
	for (uint32_t rank = RANK_MAX - 1; rank > 0; rank--)
		sum = (sum + counts[rank]) / 2;
	count = alpha * all * all / (sum + all * correct_empty(counts[0] / all));
	return count < 0x1p63 ? llround(count) : INT64_MAX;
}

/* Neighbours mostly have the same few values, so with one table each increment would wait for the last. */
static int64_t
estimate_tables(uint32_t counts[4][RANKS])
{
	for (uint32_t rank = 0; rank < RANKS; rank++)
		counts[0][rank] += counts[1][rank] + counts[2][rank] + counts[3][rank];
	return estimate(counts[0]);
}

int64_t
hll_stored_count(struct view value)
{
	return (int64_t)load_le64(value.data + COUNT_AT);
}

int64_t
hll_count(struct view value)
{
	uint32_t counts[4][RANKS] = { 0 };

	for (uint32_t i = 0; hll_is_dense(value) && i < HLL_REGISTERS; i += 4) {
		const uint32_t four = read_four(value.data, i);

		counts[0][four & 63]++;
		counts[1][four >> 6 & 63]++;
		counts[2][four >> 12 & 63]++;
		counts[3][four >> 18]++;
	}
	for (uint32_t at = HLL_HEADER_LEN; !hll_is_dense(value) && at < value.len;) {
		const struct run run = read_run(value.data + at);

		counts[at % 4][run.rank] += run.registers;
		at += run.len;
	}
	return estimate_tables(counts);
}

int64_t
hll_count_registers(const uint8_t registers[HLL_REGISTERS])
{
	uint32_t counts[4][RANKS] = { 0 };

	for (uint32_t i = 0; i < HLL_REGISTERS; i += 4) {
		counts[0][registers[i] % RANKS]++;
		counts[1][registers[i + 1] % RANKS]++;
		counts[2][registers[i + 2] % RANKS]++;
		counts[3][registers[i + 3] % RANKS]++;
	}
	return estimate_tables(counts);
}
