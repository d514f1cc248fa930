/* utf8_locale: makes text UTF-8 for the C library, whatever locale the user has named and the host has installed.
 *
 * Keys and values are UTF-8 by convention, and ssh forwards a LANG that the host may lack. So the tools set LC_CTYPE
 * themselves, and wcwidth, towlower, regcomp, curses and readline follow it. All other categories stay "C". */
#ifndef BASE_UTF8_LOCALE_H
#define BASE_UTF8_LOCALE_H

#include "base/bytes.h"

#define UTF8_LOCALE_NAME "C.UTF-8"

/* Call this at the start of main, before there are threads. It can only fail in a dynamically linked program, on a
 * host with neither a UTF-8 locale nor a folder for temporary files. LC_CTYPE then stays "C". */
void utf8_locale_start(void);
/* Whether the user's locale, installed or not, says that the terminal shows UTF-8. If not, draw lines and signs in
 * ASCII. */
bool utf8_locale_is_announced(void);
/* Exports the locale's name to the environment, from which readline, pagers and editors set LC_CTYPE. */
void utf8_locale_export(void);
/* Returns the built-in copy of glibc's LC_CTYPE file for C.UTF-8. It is empty if the build machine had none. */
struct bytes utf8_locale_tables(void);

#endif
