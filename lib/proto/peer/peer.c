#include "proto/peer/peer.h"

static bool
state_known(uint8_t state)
{
	return state >= PEER_JOINING && state <= PEER_LEFT;
}

/* One byte was all that a packet had left, beside a range of in_sync.h. */
enum { LEVEL_BASE = FEATURE_FIRST, FOUNDER_LEVEL_MAX = LEVEL_BASE + 3, LEVELS_LEN = 3 };
_Static_assert(PEER_HEADER_LEVEL_MAX == LEVEL_BASE + 7, "three bits");

static uint8_t
level_of_bits(uint8_t bits)
{
	return bits ? LEVEL_BASE + bits : FEATURE_NONE;
}

static uint8_t
bits_of_level(uint8_t level, uint8_t highest)
{
	return level > LEVEL_BASE ? (level < highest ? level : highest) - LEVEL_BASE : 0;
}

void
peer_history_parse(struct reader *in, struct peer_history *history, struct peer_levels *levels)
{
	uint8_t bits;

	history->id = reader_le32(in);
	history->parent = reader_le32(in);
	history->fork_epoch = reader_le32(in);
	history->running = reader_le16(in);
	history->flags = reader_u8(in);
	history->is_known = true;
	bits = reader_u8(in);
	*levels = (struct peer_levels){ .own = level_of_bits(bits & 7), .minimum = level_of_bits(bits >> 3 & 7),
		.founder = level_of_bits(bits >> 6) };
}

void
peer_history_compose(struct writer *out, const struct peer_history *history, const struct peer_levels *levels)
{
	writer_le32(out, history->id);
	writer_le32(out, history->parent);
	writer_le32(out, history->fork_epoch);
	writer_le16(out, history->running);
	writer_u8(out, history->flags);
	writer_u8(out, (uint8_t)(bits_of_level(levels->own, PEER_HEADER_LEVEL_MAX) |
	    bits_of_level(levels->minimum, PEER_HEADER_LEVEL_MAX) << 3 |
	    bits_of_level(levels->founder, FOUNDER_LEVEL_MAX) << 6));
}

void
peer_levels_find(struct reader sections, struct peer_levels *levels)
{
	struct peer_section section;

	while (peer_section_next(&sections, &section))
		if (section.type == PEER_LEVELS && section.body.len >= LEVELS_LEN)
			*levels =
			    (struct peer_levels){ section.body.data[0], section.body.data[1], section.body.data[2] };
}

void
peer_levels_compose(struct writer *out, const struct peer_levels *levels)
{
	const bool header_suffices = levels->own <= PEER_HEADER_LEVEL_MAX && levels->minimum <= PEER_HEADER_LEVEL_MAX &&
	    levels->founder <= FOUNDER_LEVEL_MAX;
	uint8_t *section;

	if (header_suffices || writer_left(out) < PEER_SECTION_LEN + LEVELS_LEN)
		return;
	section = peer_section_begin(out, PEER_LEVELS, 0);
	writer_bytes(out, (uint8_t[LEVELS_LEN]){ levels->own, levels->minimum, levels->founder }, LEVELS_LEN);
	peer_section_end(out, section);
}

bool
peer_header_parse(struct reader *in, struct peer_header *header)
{
	const uint8_t *at = reader_take(in, PEER_HEADER_LEN);
	uint16_t header_len;

	if (!at)
		return false;
	header->state = at[1];
	header_len = load_le16(at + 2);
	header->incarnation = load_le32(at + 4);
	header->sender = load_le64(at + 8);
	header->to_boot = load_le64(at + 16);
	header->epoch = load_le64(at + 24);
	header->epoch_digest = load_le64(at + 32);
	header->table_digest = load_le64(at + 40);
	if (at[0] == 0 || header_len < PEER_HEADER_LEN || !state_known(header->state) || header->sender == 0 ||
	    header->incarnation > PEER_INCARNATION_MAX)
		return false;
	header->history = (struct peer_history){ 0 };
	header->levels = (struct peer_levels){ 0 };
	if (header_len >= PEER_HEADER_LEN + PEER_HISTORY_LEN) {
		peer_history_parse(in, &header->history, &header->levels);
		header_len -= PEER_HISTORY_LEN;
	}
	if (!reader_take(in, header_len - (size_t)PEER_HEADER_LEN) || in->failed)
		return false;
	if (header->levels.own >= FEATURE_RELEASE_0_4)
		peer_levels_find(*in, &header->levels);
	return true;
}

void
peer_header_compose(struct writer *out, const struct peer_header *header)
{
	uint8_t *at = writer_take(out, PEER_HEADER_LEN);

	if (!at)
		return;
	at[0] = PEER_VERSION;
	at[1] = header->state;
	store_le16(at + 2, PEER_HEADER_LEN + (header->history.is_known ? PEER_HISTORY_LEN : 0));
	store_le32(at + 4, header->incarnation);
	store_le64(at + 8, header->sender);
	store_le64(at + 16, header->to_boot);
	store_le64(at + 24, header->epoch);
	store_le64(at + 32, header->epoch_digest);
	store_le64(at + 40, header->table_digest);
	if (header->history.is_known)
		peer_history_compose(out, &header->history, &header->levels);
}

bool
peer_section_next(struct reader *in, struct peer_section *section)
{
	const uint8_t *at;

	if (in->failed || reader_left(in) == 0)
		return false;
	at = reader_take(in, PEER_SECTION_LEN);
	if (!at)
		return false;
	section->type = at[0];
	section->flags = at[1];
	section->body = reader_view(in, load_le16(at + 2));
	return !in->failed;
}

uint8_t *
peer_section_begin(struct writer *out, enum peer_section_type type, uint8_t flags)
{
	uint8_t *section = writer_take(out, PEER_SECTION_LEN);

	if (section) {
		section[0] = (uint8_t)type;
		section[1] = flags;
		store_le16(section + 2, 0);
	}
	return section;
}

void
peer_section_end(struct writer *out, uint8_t *section)
{
	if (section)
		store_le16(section + 2, (uint16_t)(out->at - section - PEER_SECTION_LEN));
}

/* Whether len bytes fit; if not, nothing is written and out has failed. */
static bool
fits(struct writer *out, size_t len)
{
	out->failed |= writer_left(out) < len;
	return !out->failed;
}

static void
address_parse(struct reader *in, struct peer_address *address)
{
	const uint8_t *ip = reader_take(in, sizeof address->ip);

	if (ip)
		memcpy(address->ip, ip, sizeof address->ip);
	address->port = reader_le16(in);
}

static void
address_compose(struct writer *out, const struct peer_address *address)
{
	writer_bytes(out, address->ip, sizeof address->ip);
	writer_le16(out, address->port);
}

bool
peer_host_is_valid(struct view host)
{
	for (uint32_t i = 0; i < host.len; i++) {
		uint8_t c = host.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');

		if (!letter && (c < '0' || c > '9') && c != '.' && c != '-' && c != '_' && c != ':')
			return false;
	}
	return host.len <= PEER_HOST_MAX;
}

/* Old records on a disk may end before this part. */
static bool
clients_parse(struct reader *in, struct peer_clients *clients)
{
	struct view host;
	uint8_t flags;

	*clients = (struct peer_clients){ .known = reader_left(in) >= PEER_CLIENTS_LEN_MIN };
	if (!clients->known)
		return true;
	flags = reader_u8(in);
	clients->resp_redirects = flags & PEER_RESP_REDIRECTS;
	clients->has_sentinel = flags & PEER_RESP_SENTINEL;
	clients->resp_port = reader_le16(in);
	clients->resp_cluster_port = reader_le16(in);
	host = reader_view(in, reader_u8(in));
	if (in->failed || !peer_host_is_valid(host))
		return false;
	memcpy(clients->host, host.data, host.len);
	return true;
}

static void
clients_compose(struct writer *out, const struct peer_clients *clients)
{
	size_t host_len = strlen(clients->host);

	writer_u8(out,
	    (clients->resp_redirects ? PEER_RESP_REDIRECTS : 0) | (clients->has_sentinel ? PEER_RESP_SENTINEL : 0));
	writer_le16(out, clients->resp_port);
	writer_le16(out, clients->resp_cluster_port);
	writer_u8(out, (uint8_t)host_len);
	writer_bytes(out, clients->host, host_len);
}

/* The bytes of one record, without its length; id_len stands before the id. */
static bool
record_body(struct reader *in, struct peer_record *record)
{
	struct view id;
	bool has_disk;

	record->state = reader_u8(in);
	record->id_len = reader_u8(in);
	record->weight = reader_le16(in);
	record->incarnation = reader_le32(in);
	record->boot = reader_le64(in);
	record->accuser = reader_le64(in);
	record->rack = reader_le32(in);
	record->age_s = reader_le32(in);
	address_parse(in, &record->address);
	address_parse(in, &record->api);
	id = reader_view(in, record->id_len);
	if (in->failed || !state_known(record->state) || id.len == 0 || id.len > PEER_ID_MAX || record->weight == 0 ||
	    record->incarnation == 0 || record->incarnation > PEER_INCARNATION_MAX || record->boot == 0 || record->address.port == 0)
		return false;
	memset(record->id, 0, sizeof record->id);
	memcpy(record->id, id.data, id.len);
	record->workers = reader_left(in) ? reader_u8(in) : 1;
	record->replication = reader_left(in) ? reader_u8(in) : 0;
	record->abilities = reader_left(in) ? reader_u8(in) : 0;
	if (record->workers == 0 || !clients_parse(in, &record->clients))
		return false;
	has_disk = record->clients.known && reader_left(in) >= 8;
	record->disk = has_disk ? reader_le64(in) : 0;
	record->feature_level = has_disk && reader_left(in) ? reader_u8(in) : FEATURE_NONE;
	record->lease_us = record->feature_level >= FEATURE_FIRST ? reader_le32(in) : 0;
	if (record->feature_level >= FEATURE_FIRST && reader_left(in) >= 4) {
		record->clients.resp_tls_port = reader_le16(in);
		record->clients.resp_tls_cluster_port = reader_le16(in);
	}
	if (record->feature_level >= FEATURE_RELEASE_0_4 && reader_left(in) >= 4)
		record->abilities = reader_le32(in) | PEER_HAS_ALL_ABILITIES;
	return !in->failed && memchr(record->id, 0, id.len) == NULL;
}

bool
peer_record_parse(struct reader *in, struct peer_record *record)
{
	uint16_t len = reader_le16(in);
	const uint8_t *body = reader_take(in, len);
	struct reader inner;

	if (!body)
		return false;
	inner = reader_of(body, len);
	return record_body(&inner, record);
}

void
peer_record_compose(struct writer *out, const struct peer_record *record)
{
	if (!fits(out, peer_record_len(record)))
		return;
	writer_le16(out, (uint16_t)(peer_record_len(record) - 2));
	writer_u8(out, record->state);
	writer_u8(out, record->id_len);
	writer_le16(out, record->weight);
	writer_le32(out, record->incarnation);
	writer_le64(out, record->boot);
	writer_le64(out, record->accuser);
	writer_le32(out, record->rack);
	writer_le32(out, record->age_s);
	address_compose(out, &record->address);
	address_compose(out, &record->api);
	writer_bytes(out, record->id, record->id_len);
	writer_u8(out, record->workers);
	writer_u8(out, record->replication);
	if (record->abilities || record->clients.known)
		writer_u8(out, record->abilities & PEER_FIRST_ABILITIES);
	if (!record->clients.known)
		return;
	clients_compose(out, &record->clients);
	if (record->disk || record->feature_level)
		writer_le64(out, record->disk);
	if (record->feature_level)
		writer_u8(out, record->feature_level);
	if (record->feature_level < FEATURE_FIRST)
		return;
	writer_le32(out, record->lease_us);
	if (record->clients.resp_tls_port == 0 && !(record->abilities & PEER_HAS_ALL_ABILITIES))
		return;
	writer_le16(out, record->clients.resp_tls_port);
	writer_le16(out, record->clients.resp_tls_cluster_port);
	if (record->abilities & PEER_HAS_ALL_ABILITIES)
		writer_le32(out, record->abilities);
}

bool
peer_digest_parse(struct reader *in, struct peer_digest *entry)
{
	entry->id = reader_le64(in);
	entry->boot = reader_le64(in);
	entry->incarnation = reader_le32(in);
	entry->state = reader_u8(in);
	reader_take(in, 3);
	return !in->failed && state_known(entry->state) && entry->incarnation <= PEER_INCARNATION_MAX;
}

void
peer_digest_compose(struct writer *out, const struct peer_digest *entry)
{
	writer_le64(out, entry->id);
	writer_le64(out, entry->boot);
	writer_le32(out, entry->incarnation);
	writer_u8(out, entry->state);
	writer_bytes(out, "\0\0", 3);
}

bool
peer_settings_parse(struct reader *in, struct peer_settings *settings)
{
	settings->count = reader_left(in) > 4 ? reader_u8(in) : 0;
	if (settings->count > PEER_SETTINGS_MAX)
		settings->count = PEER_SETTINGS_MAX; /* a newer release compares more */
	for (uint32_t i = 0; i < settings->count; i++)
		settings->values[i] = reader_le32(in);
	return !in->failed;
}

static void
settings_compose(struct writer *out, const struct peer_settings *settings)
{
	if (settings->count)
		writer_u8(out, (uint8_t)settings->count);
	for (uint32_t i = 0; i < settings->count; i++)
		writer_le32(out, settings->values[i]);
}

void
peer_terms_compose(struct writer *out, const struct peer_settings *settings, uint8_t flags)
{
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + 1 + 4 * settings->count))
		return;
	section = peer_section_begin(out, PEER_TERMS, flags);
	settings_compose(out, settings);
	peer_section_end(out, section);
}

bool
peer_heartbeat_parse(struct view body, struct peer_heartbeat *heartbeat)
{
	struct reader in = reader_of(body.data, body.len);

	heartbeat->sequence = reader_le64(&in);
	heartbeat->interval_us = reader_le32(&in);
	heartbeat->memory_mib = reader_left(&in) >= 4 ? reader_le32(&in) : 0;
	return peer_settings_parse(&in, &heartbeat->settings);
}

void
peer_heartbeat_compose(struct writer *out, const struct peer_heartbeat *heartbeat)
{
	const uint32_t count = heartbeat->settings.count;
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + (count ? 17 + 4 * count : heartbeat->memory_mib ? 16 : 12)))
		return;
	section = peer_section_begin(out, PEER_HEARTBEAT, 0);
	writer_le64(out, heartbeat->sequence);
	writer_le32(out, heartbeat->interval_us);
	if (heartbeat->memory_mib || count)
		writer_le32(out, heartbeat->memory_mib);
	settings_compose(out, &heartbeat->settings);
	peer_section_end(out, section);
}

bool
peer_probe_parse(struct view body, struct peer_probe *probe)
{
	struct reader in = reader_of(body.data, body.len);

	probe->nonce = reader_le64(&in);
	probe->target = reader_le64(&in);
	probe->origin = reader_le64(&in);
	return !in.failed;
}

void
peer_probe_compose(struct writer *out, enum peer_section_type type, const struct peer_probe *probe)
{
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + 24))
		return;
	section = peer_section_begin(out, type, 0);
	writer_le64(out, probe->nonce);
	writer_le64(out, probe->target);
	writer_le64(out, probe->origin);
	peer_section_end(out, section);
}

bool
peer_conflict_parse(struct view body, struct peer_conflict *conflict)
{
	struct reader in = reader_of(body.data, body.len);

	conflict->boot = reader_le64(&in);
	conflict->reason = reader_u8(&in);
	address_parse(&in, &conflict->address);
	return !in.failed;
}

void
peer_conflict_compose(struct writer *out, enum peer_section_type type, const struct peer_conflict *conflict)
{
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + 27))
		return;
	section = peer_section_begin(out, type, 0);
	writer_le64(out, conflict->boot);
	writer_u8(out, conflict->reason);
	address_compose(out, &conflict->address);
	peer_section_end(out, section);
}

bool
peer_ballot_parse(struct view body, struct peer_ballot *ballot)
{
	struct reader in = reader_of(body.data, body.len);

	ballot->kind = reader_u8(&in);
	reader_take(&in, 3);
	ballot->round = reader_le32(&in);
	ballot->base = reader_le64(&in);
	ballot->base_digest = reader_le64(&in);
	ballot->epoch = reader_le64(&in);
	ballot->digest = reader_le64(&in);
	ballot->proposer = reader_le64(&in);
	ballot->accepted_proposer = reader_le64(&in);
	ballot->accepted_digest = reader_le64(&in);
	ballot->floor = reader_le64(&in);
	ballot->accepted_round = reader_le32(&in);
	ballot->known = reader_left(&in) >= 8 ? reader_le64(&in) : 0;
	ballot->trace = (struct peer_trace){};
	if (reader_left(&in) >= sizeof ballot->trace) {
		ballot->trace.intact = reader_le64(&in);
		for (uint32_t i = 0; i < PEER_TRACE_WORDS; i++)
			ballot->trace.holding[i] = reader_le64(&in);
	}
	return !in.failed && ballot->kind >= PEER_PREPARE && ballot->kind <= PEER_REJECT && ballot->epoch > ballot->base;
}

void
peer_ballot_compose(struct writer *out, const struct peer_ballot *ballot)
{
	const bool has_trace = ballot->known && memcmp(&ballot->trace, &(struct peer_trace){}, sizeof ballot->trace);
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + 84 + (ballot->known ? 8 : 0) + (has_trace ? sizeof ballot->trace : 0)))
		return;
	section = peer_section_begin(out, PEER_BALLOT, 0);
	writer_u8(out, ballot->kind);
	writer_bytes(out, "\0\0", 3);
	writer_le32(out, ballot->round);
	writer_le64(out, ballot->base);
	writer_le64(out, ballot->base_digest);
	writer_le64(out, ballot->epoch);
	writer_le64(out, ballot->digest);
	writer_le64(out, ballot->proposer);
	writer_le64(out, ballot->accepted_proposer);
	writer_le64(out, ballot->accepted_digest);
	writer_le64(out, ballot->floor);
	writer_le32(out, ballot->accepted_round);
	if (ballot->known)
		writer_le64(out, ballot->known);
	if (has_trace)
		writer_le64(out, ballot->trace.intact);
	for (uint32_t i = 0; has_trace && i < PEER_TRACE_WORDS; i++)
		writer_le64(out, ballot->trace.holding[i]);
	peer_section_end(out, section);
}

static bool
part_end_parse(struct reader in, struct peer_part *part)
{
	uint8_t flags;

	reader_take(&in, (size_t)part->here * PEER_VOTER_LEN);
	part->stage = reader_left(&in) > 0 ? reader_u8(&in) : 0;
	flags = reader_left(&in) > 0 ? reader_u8(&in) : 0;
	part->has_disks = flags & 1;
	part->stopped = part->has_disks && (flags & 2);
	part->rollbacks = part->has_disks ? reader_le64(&in) : 0;
	part->disks = reader_view(&in, part->has_disks ? 8u * part->here : 0);
	return !in.failed;
}

bool
peer_part_parse(struct view body, struct peer_part *part, struct reader *voters)
{
	*voters = reader_of(body.data, body.len);
	part->epoch = reader_le64(voters);
	part->digest = reader_le64(voters);
	part->count = reader_le16(voters);
	part->first = reader_le16(voters);
	part->here = reader_le16(voters);
	part->replication = reader_u8(voters);
	part->copies = reader_u8(voters);
	return part_end_parse(*voters, part) && part->epoch > 0 && part->here > 0 &&
	    part->first + part->here <= part->count;
}

void
peer_part_compose(struct writer *out, const struct peer_part *part)
{
	writer_le64(out, part->epoch);
	writer_le64(out, part->digest);
	writer_le16(out, part->count);
	writer_le16(out, part->first);
	writer_le16(out, part->here);
	writer_u8(out, part->replication);
	writer_u8(out, part->copies);
}

void
peer_part_end(struct writer *out, const struct peer_part *part)
{
	if (part->stage || part->has_disks)
		writer_u8(out, part->stage);
	if (!part->has_disks)
		return;
	writer_u8(out, (uint8_t)(1 | part->stopped << 1));
	writer_le64(out, part->rollbacks);
}

bool
peer_voter_parse(struct reader *in, struct peer_voter *voter)
{
	voter->id = reader_le64(in);
	voter->boot = reader_le64(in);
	voter->rack = reader_le32(in);
	voter->index = reader_le16(in);
	voter->weight = reader_le16(in);
	voter->state = reader_u8(in);
	const uint8_t flags = reader_u8(in);

	voter->votes = flags & 1;
	voter->is_pinned = flags & 2;
	reader_take(in, 2);
	return !in->failed;
}

void
peer_voter_compose(struct writer *out, const struct peer_voter *voter)
{
	writer_le64(out, voter->id);
	writer_le64(out, voter->boot);
	writer_le32(out, voter->rack);
	writer_le16(out, voter->index);
	writer_le16(out, voter->weight);
	writer_u8(out, voter->state);
	writer_u8(out, (uint8_t)(voter->votes | voter->is_pinned << 1));
	writer_le16(out, 0);
}

bool
peer_lease_parse(struct view body, struct peer_lease *lease)
{
	struct reader in = reader_of(body.data, body.len);

	lease->stamp = reader_le64(&in);
	lease->lease_us = reader_le32(&in);
	lease->quiet = reader_view(&in, (uint32_t)reader_left(&in));
	return !in.failed;
}

void
peer_lease_compose(struct writer *out, const struct peer_lease *lease, uint8_t flags)
{
	uint8_t *section;

	if (!fits(out, PEER_SECTION_LEN + 12 + lease->quiet.len))
		return;
	section = peer_section_begin(out, PEER_LEASE, flags);
	writer_le64(out, lease->stamp);
	writer_le32(out, lease->lease_us);
	writer_bytes(out, lease->quiet.data, lease->quiet.len);
	peer_section_end(out, section);
}
