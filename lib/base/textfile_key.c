/* Keys in hexadecimal digits (textfile.h; leaf: libsodium). */
#include "base/textfile.h"

#include <sodium.h>
#include <string.h>

bool
textfile_key(const char *text, uint8_t *key, size_t key_len)
{
	static const char blanks[] = " \t\r\n";
	const char *end;
	size_t len;

	text += strspn(text, blanks);
	return sodium_hex2bin(key, key_len, text, strlen(text), NULL, &len, &end) == 0 && len == key_len &&
	    end[strspn(end, blanks)] == '\0';
}

uint32_t
textfile_keys(char *text, uint8_t *keys, size_t key_len, uint32_t max)
{
	uint32_t count = 0;

	for (char *line = text, *end; line; line = end ? end + 1 : NULL) {
		end = strchr(line, '\n');
		if (end)
			*end = '\0';
		if (line[strspn(line, " \t\r\v\f")] == '\0')
			continue;
		if (count == max || !textfile_key(line, keys + count++ * key_len, key_len))
			return 0;
	}
	return count;
}
