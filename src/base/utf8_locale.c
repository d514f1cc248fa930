#include "base/utf8_locale.h"

#include <langinfo.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>

static bool is_announced;

/* Returns the value of an environment variable, or NULL if it is unset or empty. */
static const char *value_of(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && value[0] != 0 ? value : NULL;
}

static bool environment_names_utf8(void)
{
    const char *name = value_of("LC_ALL");
    if (name == NULL) name = value_of("LC_CTYPE");
    if (name == NULL) name = value_of("LANG");
    return name != NULL && (strcasestr(name, "UTF-8") != NULL || strcasestr(name, "utf8") != NULL);
}

static bool try_locale(const char *name)
{
    return setlocale(LC_CTYPE, name) != NULL && strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
}

void utf8_locale_start(void)
{
    bool has_own = try_locale("");
    is_announced = has_own || environment_names_utf8();
    /* Prefer C.UTF-8 to the user's locale, so that case folding is the same for everybody. */
    if (!try_locale(UTF8_LOCALE_NAME) && !has_own) (void)setlocale(LC_CTYPE, "C");
}

bool utf8_locale_is_announced(void)
{
    return is_announced;
}

void utf8_locale_export(void)
{
    const char *name = setlocale(LC_CTYPE, NULL);
    if (name != NULL) setenv(value_of("LC_ALL") != NULL ? "LC_ALL" : "LC_CTYPE", name, 1);
}
