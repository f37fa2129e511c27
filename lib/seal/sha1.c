#include "seal/sha1.h"

#include <nettle/sha1.h>

void
seal_sha1(struct view bytes, uint8_t digest[SEAL_SHA1_LEN])
{
	struct sha1_ctx context;

	sha1_init(&context);
	if (bytes.len > 0) /* an empty view may have no data */
		sha1_update(&context, bytes.len, bytes.data);
	sha1_digest(&context, SEAL_SHA1_LEN, digest);
}
