/* temporary: chooses the folder for temporary files, even on hosts without a writable /tmp. */
#ifndef BASE_TEMPORARY_H
#define BASE_TEMPORARY_H

/* Returns $TMPDIR if it is set. Otherwise returns the first writable folder of /tmp, /var/tmp,
 * $XDG_RUNTIME_DIR, /dev/shm and $HOME. */
const char *temporary_folder(void) __attribute__((returns_nonnull));

#endif
