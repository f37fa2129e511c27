#include "machine/merging.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

const char *const merging_names[MERGING_COUNT] = { "rx-gro", "rx-gro-hw", "rx-gro-list", "rx-lro",
	"rx-udp-gro-forwarding" };

/* The kernel has about 64 features. */
enum { FEATURES_MAX = 256, BLOCKS = FEATURES_MAX / 32 };

struct features {
	int places[MERGING_COUNT]; /* the kernel's index of each feature, or -1 */
	uint32_t blocks;           /* 32-bit words in the kernel's feature sets */
};

static int
ethtool(const char *interface, void *order)
{
	struct ifreq request = { .ifr_data = order };
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), failed;

	if (fd < 0)
		return errno;
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
	failed = ioctl(fd, SIOCETHTOOL, &request) < 0 ? errno : 0;
	close(fd);
	return failed;
}

static int
read_places(const char *interface, struct features *features)
{
	_Alignas(struct ethtool_sset_info) char count_room[sizeof(struct ethtool_sset_info) + sizeof(uint32_t)] = { 0 };
	struct ethtool_sset_info *count = (struct ethtool_sset_info *)count_room;
	_Alignas(struct ethtool_gstrings) char
	    names_room[sizeof(struct ethtool_gstrings) + FEATURES_MAX * ETH_GSTRING_LEN] = { 0 };
	struct ethtool_gstrings *names = (struct ethtool_gstrings *)names_room;
	int failed;

	count->cmd = ETHTOOL_GSSET_INFO;
	count->sset_mask = 1ull << ETH_SS_FEATURES;
	failed = ethtool(interface, count);
	if (failed || !count->sset_mask || count->data[0] > FEATURES_MAX)
		return failed ? failed : EOPNOTSUPP;
	names->cmd = ETHTOOL_GSTRINGS;
	names->string_set = ETH_SS_FEATURES;
	names->len = count->data[0];
	failed = ethtool(interface, names);
	features->blocks = (count->data[0] + 31) / 32;
	for (int i = 0; i < MERGING_COUNT; i++) {
		features->places[i] = -1;
		for (uint32_t place = 0; place < names->len; place++)
			if (strncmp((const char *)names->data + (size_t)place * ETH_GSTRING_LEN, merging_names[i],
				ETH_GSTRING_LEN) == 0)
				features->places[i] = (int)place;
	}
	return failed;
}

int
merging_read(const char *interface, uint32_t *on)
{
	_Alignas(struct ethtool_gfeatures) char
	    answer_room[sizeof(struct ethtool_gfeatures) + BLOCKS * sizeof(struct ethtool_get_features_block)] = { 0 };
	struct ethtool_gfeatures *answer = (struct ethtool_gfeatures *)answer_room;
	struct features features;
	int failed = read_places(interface, &features);

	*on = 0;
	if (failed)
		return failed;
	answer->cmd = ETHTOOL_GFEATURES;
	answer->size = features.blocks;
	failed = ethtool(interface, answer);
	for (int i = 0; !failed && i < MERGING_COUNT; i++) {
		int place = features.places[i];
		const struct ethtool_get_features_block *block = &answer->features[place < 0 ? 0 : place / 32];

		if (place >= 0 && (block->active & block->available & ~block->never_changed) >> place % 32 & 1)
			*on |= 1u << i;
	}
	return failed;
}

int
merging_set(const char *interface, uint32_t which, int on)
{
	_Alignas(struct ethtool_sfeatures) char
	    order_room[sizeof(struct ethtool_sfeatures) + BLOCKS * sizeof(struct ethtool_set_features_block)] = { 0 };
	struct ethtool_sfeatures *order = (struct ethtool_sfeatures *)order_room;
	struct features features;
	int failed = which ? read_places(interface, &features) : 0;

	if (failed || !which)
		return failed;
	order->cmd = ETHTOOL_SFEATURES;
	order->size = features.blocks;
	for (int i = 0; i < MERGING_COUNT; i++) {
		int place = features.places[i];

		if (!(which >> i & 1) || place < 0)
			continue;
		order->features[place / 32].valid |= 1u << place % 32;
		order->features[place / 32].requested |= on ? 1u << place % 32 : 0;
	}
	return ethtool(interface, order);
}
