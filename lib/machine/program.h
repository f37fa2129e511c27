/*
 * program.h - runs one of the system's programs (modprobe, udevadm, systemctl) and waits for it.
 *
 * Threads: any. Memory: none.
 */
#ifndef MACHINE_PROGRAM_H
#define MACHINE_PROGRAM_H

/* The arguments end with NULL, and the output is discarded. Returns the exit status, or -1 on failure to run. */
int program_run(const char *name, ...) __attribute__((sentinel));

#endif
