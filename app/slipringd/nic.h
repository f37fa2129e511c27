/*
 * nic.h - what a node wants to know of a network interface of the kernel (machine/link.h has more).
 *
 * Purpose: preflight asks whether it exists, is up and is used by others; supervise.c asks how much it received.
 * Threads: main thread. Memory: by value.
 */
#ifndef SLIPRINGD_NIC_H
#define SLIPRINGD_NIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

struct nic {
	bool up, loopback;
	uint32_t mtu;
	uint32_t rx_queues;    /* active, not just there */
	uint32_t xdp_program;  /* id of the attached program, 0 none */
	char xdp_name[16];     /* its name, "" when it may not be asked */
	char address[64];      /* first address that is not IPv6 link-local, "" none */
	bool default_route;    /* IPv4 or IPv6 */
};

/* STATUS_UNAVAILABLE when there is no such interface here. */
enum status nic_read(const char *name, struct nic *nic, struct error *error) MUST_USE;
/* Detaches whatever XDP program is attached. */
enum status nic_detach_xdp(const char *name, struct error *error) MUST_USE;
/* Frames that came in at an interface since it was made, as the kernel counts them; 0 when there is none of the name. */
uint64_t nic_received(const char *name);
/* An interface that does not exist has no carrier. Returns false if the kernel could not be asked. */
bool nic_read_carrier(const char *name, bool *has_carrier);
/* Name of an interface here that has the IPv4 address; false: none. */
bool nic_find_address(const uint8_t ipv4[4], char name[16]);
/* Names of this namespace's interfaces but lo, "a, b, c". */
void nic_names(char *text, size_t size);

#endif
