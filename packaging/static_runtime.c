/* Linked only into the portable programs, which contain the C library and OpenSSL. Left alone, both would load the
 * host's modules, locales and settings, which belong to other versions of them.
 *
 * The linker sends each call of NAME to __wrap_NAME, also within the C library (PORTABLE_WRAPS in module.am). */
#include "base/embed.h"
#include "base/utf8_locale.h"

#include <curses.h>
#include <locale.h>
#include <netdb.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <strings.h>

#if !__GLIBC_PREREQ(2, 34)
#error "a static program needs glibc 2.34 or later to resolve names: use make portable-release"
#endif

/* ---- No shared objects ---- */

void *refuse_library(const char *file, int mode) __asm__("__wrap_dlopen");
void *refuse_module(const char *file, int mode) __asm__("__wrap___libc_dlopen_mode");

void *refuse_library(const char *file, int mode)
{
    (void)file, (void)mode;
    return NULL;
}

/* For glibc's own modules: name services and character sets. */
void *refuse_module(const char *file, int mode)
{
    return refuse_library(file, mode);
}

/* These two name services are part of glibc. nsswitch.conf may name only others, and openssl.cnf may ask for
 * providers and options that only the distribution's OpenSSL has. */
__attribute__((constructor)) static void ignore_settings_of_host(void)
{
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("services", "files");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}

/* ---- localhost ---- */

__typeof__(getaddrinfo) resolve __asm__("__wrap_getaddrinfo"), glibc_resolve __asm__("__real_getaddrinfo");

/* Some hosts have no /etc/hosts, or leave this name to a module of systemd. */
int resolve(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found)
{
    int status = glibc_resolve(name, port, hints, found);
    if (status == 0 || name == NULL || strcasecmp(name, "localhost") != 0) return status;
    if (hints != NULL && (hints->ai_flags & AI_NUMERICHOST) != 0) return status;

    return glibc_resolve("127.0.0.1", port, hints, found);
}

/* ---- The locale ---- */

EMBED(ctype_tables, "packaging/LC_CTYPE");

/* glibc has no public way to load a locale from memory. These two functions are internal to it, but the program
 * carries the glibc that it was linked and tested with. */
typedef void *locale_finder(const char *path, size_t path_size, int category, const char **name);
locale_finder find_locale __asm__("__wrap__nl_find_locale"), glibc_find_locale
    __asm__("__real__nl_find_locale");
void *glibc_parse_locale(int category, const void *file, size_t size) __asm__("_nl_intern_locale_data");

/* setlocale asks this. There are two locales: "C", and the built-in one for UTF-8. */
void *find_locale(const char *path, size_t path_size, int category, const char **name)
{
    static void *utf8;
    if (strcmp(*name, "C") == 0) return glibc_find_locale(path, path_size, category, name);
    if (category != LC_CTYPE || strcmp(*name, UTF8_LOCALE_NAME) != 0) return NULL;

    struct bytes tables = EMBEDDED(ctype_tables);
    if (utf8 == NULL) utf8 = glibc_parse_locale(category, tables.data, tables.size);
    return utf8;
}

/* ---- Terminals ---- */

static const struct {
    const char *name;
    const char *description; /* the compiled description in base64, which ncurses accepts as $TERMINFO */
} terminals[] = {
#include "packaging/terminals.inc"
};

typedef int terminal_finder(const char *name, int descriptor, int *status);
terminal_finder find_terminal __asm__("__wrap_setupterm"), ncurses_find_terminal __asm__("__real_setupterm");

/* terminfo_provide asks this. A description that the host lacks goes into $TERMINFO, where curses, readline, pagers and
 * editors find it. */
int find_terminal(const char *name, int descriptor, int *status)
{
    if (ncurses_find_terminal(name, descriptor, status) == OK) return OK;
    for (size_t i = 0; name != NULL && i < sizeof(terminals) / sizeof(terminals[0]); i++)
        if (strcmp(terminals[i].name, name) == 0) setenv("TERMINFO", terminals[i].description, 1);
    return ncurses_find_terminal(name, descriptor, status);
}
