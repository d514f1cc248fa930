/* temporary: chooses the folder for temporary files, even on hosts without a writable /tmp. */
#ifndef BASE_TEMPORARY_H
#define BASE_TEMPORARY_H

/* $TMPDIR if it is set. Otherwise /tmp or, on a host where that is missing or read-only, the first that can be
 * written of /var/tmp, $XDG_RUNTIME_DIR, /dev/shm and $HOME. */
const char *temporary_folder(void) __attribute__((returns_nonnull));

#endif
