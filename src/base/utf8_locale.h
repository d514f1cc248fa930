/* utf8_locale: makes text UTF-8 for the C library, whatever locale the user has named and the host has installed.
 *
 * Keys and values are UTF-8 by convention, and ssh forwards a LANG that the host may lack. So the tools set LC_CTYPE
 * themselves, and wcwidth, towlower, regcomp, curses and readline follow it. All other categories stay "C". */
#ifndef BASE_UTF8_LOCALE_H
#define BASE_UTF8_LOCALE_H

#include <stdbool.h>

#define UTF8_LOCALE_NAME "C.UTF-8"

/* Call this at the start of main, before there are threads. On a host without a UTF-8 locale, LC_CTYPE stays "C".
 * The portable programs bring their own (packaging/static_runtime.c). */
void utf8_locale_start(void);
/* Whether the user's locale, installed or not, says that the terminal shows UTF-8. If not, draw lines and signs in
 * ASCII. */
bool utf8_locale_is_announced(void);
/* Exports the locale's name to the environment, from which readline, pagers and editors set LC_CTYPE. */
void utf8_locale_export(void);

#endif
