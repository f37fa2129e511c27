#include "slipringd/config/keyfile.h"

#include "base/textfile.h"
#include "control/secret_file.h"

enum status
keyfile_read(const char *name, const char *path, uint8_t key[KEYFILE_KEY_LEN], struct error *error)
{
	uint32_t count;

	return keyfile_read_some(name, path, (uint8_t (*)[KEYFILE_KEY_LEN])key, 1, &count, error);
}

enum status
keyfile_read_some(const char *name, const char *path, uint8_t (*keys)[KEYFILE_KEY_LEN], uint32_t max,
    uint32_t *count, struct error *error)
{
	char *text = secret_file_read(name, path, true, error);

	if (!text)
		return error->status;
	*count = textfile_keys(text, keys[0], KEYFILE_KEY_LEN, max);
	secret_file_free(text);
	return *count > 0 ? STATUS_OK : error_set(error, STATUS_INVALID, "%s %s: must hold %d hex digits; "
	    "make one: head -c %d /dev/urandom | od -An -tx1 | tr -d ' \\n'", name, path, 2 * KEYFILE_KEY_LEN,
	    KEYFILE_KEY_LEN);
}
