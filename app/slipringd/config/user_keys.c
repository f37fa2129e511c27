#include "slipringd/config/user_keys.h"

#include <string.h>

#include "acl/rules.h"
#include "base/textfile.h"
#include "control/secret_file.h"

static const char setting[] = "native.user_keys_file";

/* Returns what is wrong with the line, or NULL. No message quotes the line, because any word of it may be a key. */
static const char *
add_line(struct keyring *keyring, const char *line)
{
	const char *name = line + strspn(line, " \t");
	const size_t name_len = strcspn(name, " \t");
	uint8_t key[AEAD_KEY_LEN];
	const char *wrong = NULL;

	if (*name == '\0' || *name == '#')
		return NULL;
	if (name_len > ACL_NAME_MAX || !textfile_key(name + name_len, key, sizeof key))
		wrong = "a line must be USER KEY, with a key of 64 hex digits; make one: openssl rand -hex 32";
	else if (!keyring_add(keyring, key, acl_id_of(view_of(name, (uint32_t)name_len))))
		wrong = "another user or native.shared_key_file has this key too; each user needs a key of their own";
	explicit_bzero(key, sizeof key);
	return wrong;
}

static struct keyring *
parse(char *text, const char *path, const uint8_t *shared, uint32_t shared_count, struct error *error)
{
	const size_t keys_max = shared_count + (text ? strlen(text) / (2 * AEAD_KEY_LEN) : 0);
	struct keyring *keyring = keyring_create((uint32_t)keys_max);

	if (!keyring) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the keys of native clients");
		return NULL;
	}
	for (size_t i = 0; i < shared_count; i++)
		keyring_add(keyring, shared + i * AEAD_KEY_LEN, 0);
	for (uint32_t number = 1; text; number++) {
		const char *wrong = add_line(keyring, strsep(&text, "\n"));

		if (wrong) {
			error_set(error, STATUS_INVALID, "%s %s: line %u: %s", setting, path, number, wrong);
			keyring_destroy(keyring);
			return NULL;
		}
	}
	return keyring;
}

struct keyring *
user_keys_read(const char *path, const uint8_t *shared, uint32_t shared_count, struct error *error)
{
	char *text = *path ? secret_file_read_users(setting, path, error) : NULL;
	struct keyring *keyring = text || !*path ? parse(text, path, shared, shared_count, error) : NULL;

	secret_file_free(text);
	return keyring;
}
