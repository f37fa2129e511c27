/*
 * frame_key.h - the key of a native request, with which its answers are signed or sealed.
 *
 * It is a copy, because an answer may come from another worker, or wait beyond a reload.
 */
#ifndef BASE_FRAME_KEY_H
#define BASE_FRAME_KEY_H

#include <stdint.h>

struct frame_key {
	uint8_t bytes[32]; /* a signed frame uses the first 16 */
	uint64_t counter;  /* of a sealed request */
	uint16_t place;    /* in a worker's cache of schedules (serve/sessions.h) */
	uint8_t algorithm; /* enum aead_algorithm; 0: the frame is only signed */
};

#endif
