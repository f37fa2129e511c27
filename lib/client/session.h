/*
 * session.h - encrypts the frames of one path, and keeps what the worker at its end has said in a challenge.
 *
 * Purpose: each path is a sender of its own (proto/native/sealed.h), with a random id and so with a key of its own.
 *   A child of fork() opens new handles, and so never has its parent's keys.
 * Threads: the handle's. Memory: 1.5 KiB.
 */
#ifndef CLIENT_SESSION_H
#define CLIENT_SESSION_H

#include "proto/native/sealed.h"

struct session;

/* Returns NULL if memory is short. */
struct session *session_create(const uint8_t key[AEAD_KEY_LEN]);
/* Wipes the key. Does nothing for NULL. */
void session_destroy(struct session *session);

/* The session takes the place of an earlier one, and so has to know whether that one's address has moved. */
void session_succeed(struct session *session, const struct session *earlier);

/* As sealed_request_seal(). The counter must grow with each call. */
uint32_t session_seal(struct session *session, uint64_t counter, uint64_t now_ns, uint8_t *packet, uint32_t frame_len);
/* Decrypts a response in place. The header's cookie is 0, because only a challenge brings one. */
bool session_open(const struct session *session, uint64_t client, uint8_t *packet, uint32_t len,
    struct native_header *header, uint64_t *counter);
bool session_is_unsupported(const struct session *session, struct view packet);

/*
 * Takes the worker's time from an opened challenge, and puts its cookie into the header, unless a newer one has come.
 *
 * An intruder can get a challenge for a frame that was executed, by replaying the frame to another worker or node.
 * So only a restart proves anything: if this node has started anew, no boot has executed what was sent since. Returns
 * that time, or else UINT64_MAX.
 */
uint64_t session_take_challenge(struct session *session, const uint8_t *frame, uint64_t counter, uint64_t now_ns,
    struct native_header *header);

#endif
