/* A file of its own, so that only the programs that call aead_start() need the libraries behind gcm.h. */
#include "seal/aead.h"

void
aead_start(void)
{
	const struct gcm *fastest = gcm_ipsec();

	if (fastest || !aead_supported(AEAD_AES256_GCM))
		aead_use(fastest ? fastest : gcm_nettle());
}
