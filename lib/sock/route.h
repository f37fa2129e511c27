/*
 * route.h - asks the kernel about its route to an address.
 *
 * Threads: any. Memory: none.
 */
#ifndef SOCK_ROUTE_H
#define SOCK_ROUTE_H

#include <stdint.h>

/* Returns the route's MTU, or the smaller one that the kernel has learned for the path. 0: there is no route. */
uint32_t sock_route_mtu(const uint8_t from[16], const uint8_t to[16], uint16_t port);

#endif
