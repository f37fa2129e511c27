#include "control/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/textfile.h"
#include "tls/key.h"

/* Readers cut a text into pieces, so its size is kept before it. */
struct held {
	size_t size;
	char text[];
};

static char *
text_create(size_t size)
{
	struct held *held = malloc(sizeof *held + size);

	if (!held)
		return NULL;
	held->size = size;
	return held->text;
}

static ssize_t
read_all(int fd, char *bytes, size_t size)
{
	size_t len = 0;
	ssize_t got;

	while ((got = read(fd, bytes + len, size - len)) > 0)
		len += (size_t)got;
	return got < 0 ? got : (ssize_t)len;
}

/* Names the binary formats of certificates and keys, which all but Java's begin with an ASN.1 sequence. */
static const char *
binary_format(const uint8_t *bytes, size_t len)
{
	static const uint8_t jks[] = { 0xfe, 0xed, 0xfe, 0xed }, version_3[] = { 0x02, 0x01, 0x03 };
	size_t content;

	if (len < 16)
		return NULL;
	if (memcmp(bytes, jks, sizeof jks) == 0)
		return "a Java keystore; PEM is needed: convert it with keytool -importkeystore -deststoretype PKCS12, "
		    "and then with openssl pkcs12 -nodes";
	if (bytes[0] != 0x30 || bytes[1] > 0x84 || (bytes[1] < 0x80 && bytes[2] != 0x02))
		return NULL;
	content = bytes[1] < 0x80 ? 2 : 2 + (bytes[1] & 0x7fu);
	if (memcmp(bytes + content, version_3, sizeof version_3) == 0)
		return "a PKCS#12 file; PEM is needed: openssl pkcs12 -in FILE -nodes -out NEW";
	return bytes[content] == 0x02 ? "a key in DER format; PEM is needed: openssl pkey -inform der -in FILE -out NEW" :
	    "in DER format; PEM is needed: openssl x509 -inform der -in FILE -out NEW";
}

/* What is wrong with the file, or NULL and its text is there. Reads one byte more than allowed, which tells enough. */
static const char *
read_text(int fd, size_t max, char **text)
{
	const bool is_pem = max == SECRET_FILE_PEM_MAX;
	char *bytes = malloc(max + 1);
	const ssize_t got = bytes ? read_all(fd, bytes, max + 1) : -1;
	const size_t len = got < 0 ? 0 : (size_t)got;
	const char *wrong = got < 0 ? "cannot be read" : NULL;
	size_t text_len;

	if (!wrong && len > max)
		wrong = is_pem ? "longer than 4 MiB" : max == SECRET_FILE_USERS_MAX ? "longer than 1 MiB" :
		    "longer than 64 KiB";
	if (!wrong && is_pem)
		wrong = binary_format((const uint8_t *)bytes, len);
	if (!wrong) {
		*text = text_create(TEXTFILE_ROOM(len));
		wrong = *text ? textfile_whole(bytes, len, *text, &text_len) : "no memory to read it";
	}
	if (!wrong && strlen(*text) != text_len)
		wrong = "not a text file";
	if (bytes)
		explicit_bzero(bytes, got < 0 ? max + 1 : len);
	free(bytes);
	return wrong;
}

/*
 * Kubernetes mounts secrets with mode 0440, owned by root and by a supplementary group of the process (fsGroup).
 * With an access control list the group bits are the list's mask, and may stand for any user (acl(5)).
 */
static bool
is_own_group(int fd, const struct stat *st)
{
	if (fgetxattr(fd, "system.posix_acl_access", NULL, 0) > 0)
		return false;
	return st->st_gid == getegid() || group_member(st->st_gid);
}

/* Returns what the file's mode allows that a secret's must not, or NULL. */
static const char *
exposure(int fd, const struct stat *st)
{
	if (st->st_mode & S_IRWXO || (st->st_mode & S_IRWXG && !is_own_group(fd, st)))
		return "others may read it";
	return st->st_mode & S_IWGRP ? "its group may write it" : NULL;
}

static char *
read_open(int fd, const char *key, const char *path, bool secret, size_t max, struct error *error)
{
	const char *wrong;
	struct stat st;
	char *text = NULL;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) {
		error_set(error, STATUS_INVALID, "%s %s: not a regular file", key, path);
		return NULL;
	}
	wrong = secret ? exposure(fd, &st) : NULL;
	if (wrong) {
		error_set(error, STATUS_INVALID, "%s %s: %s (mode %04o): chmod 600 %s (or 640, with a group of this "
		    "process)", key, path, wrong, st.st_mode & 07777, path);
		return NULL;
	}
	wrong = read_text(fd, max, &text);
	if (!wrong)
		return text;
	error_set(error, STATUS_INVALID, "%s %s: %s", key, path, wrong);
	secret_file_free(text);
	return NULL;
}

static char *
read_path(const char *key, const char *path, bool secret, size_t max, struct error *error)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	char *text;

	if (fd < 0) {
		error_set(error, STATUS_INVALID, "%s %s: %s", key, path, strerror(errno));
		return NULL;
	}
	text = read_open(fd, key, path, secret, max, error);
	close(fd);
	return text;
}

char *
secret_file_read(const char *key, const char *path, bool secret, struct error *error)
{
	return read_path(key, path, secret, SECRET_FILE_MAX, error);
}

char *
secret_file_read_users(const char *key, const char *path, struct error *error)
{
	return read_path(key, path, true, SECRET_FILE_USERS_MAX, error);
}

char *
secret_file_read_certificates(const char *key, const char *path, struct error *error)
{
	return read_path(key, path, false, SECRET_FILE_PEM_MAX, error);
}

char *
secret_file_read_key(const char *key, const char *path, const char *certificates, struct error *error)
{
	char *text = read_path(key, path, true, SECRET_FILE_PEM_MAX, error);
	char *complete = text && certificates ? text_create(TLS_KEY_TEXT_SIZE) : NULL;
	const bool is_replaced = complete && tls_key_complete(certificates, text, complete);

	secret_file_free(is_replaced ? text : complete);
	return is_replaced ? complete : text;
}

void
secret_file_free(char *text)
{
	struct held *held = text ? (struct held *)(text - offsetof(struct held, text)) : NULL;

	if (held)
		explicit_bzero(held->text, held->size);
	free(held);
}
