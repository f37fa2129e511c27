/*
 * release.h - the version of this release, and the commit that a program was built from.
 *
 * The Makefile reads the version from here, and generates build_commit. Only slipringd and slipring link that, so
 *   that a new commit rebuilds nothing else.
 */
#ifndef BASE_RELEASE_H
#define BASE_RELEASE_H

#define SLIPRING_VERSION "0.4.0"

/* The abbreviated hash, followed by "-modified" if tracked files differed from it; or "unknown". */
extern const char build_commit[];

#endif
