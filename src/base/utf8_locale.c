#include "base/utf8_locale.h"

#include "base/embed.h"
#include "base/memory.h"
#include "base/temporary.h"

#include <fcntl.h>
#include <langinfo.h>
#include <locale.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

EMBED(ctype_tables, "src/base/LC_CTYPE");

static bool is_announced;

struct bytes utf8_locale_tables(void)
{
    return EMBEDDED(ctype_tables);
}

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

/* Loads the built-in locale through a temporary file in `folder`, because glibc reads a locale only from
 * $LOCPATH/NAME/LC_CTYPE. glibc maps the file, so it can be deleted right away. */
static void load_tables_through(const char *folder)
{
    char *locale = mem_printf("%s/" UTF8_LOCALE_NAME, folder), *path = mem_printf("%s/LC_CTYPE", locale);
    struct bytes tables = utf8_locale_tables();
    int file = mkdir(locale, 0700) == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;

    if (file >= 0 && write(file, tables.data, tables.size) == (ssize_t)tables.size) {
        char **inherited = environ, *only_path[] = {mem_printf("LOCPATH=%s", folder), NULL};
        environ = only_path;
        (void)try_locale(UTF8_LOCALE_NAME);
        environ = inherited;
        free(only_path[0]);
    }

    if (file >= 0) close(file);
    unlink(path);
    rmdir(locale);
    free(path);
    free(locale);
}

void utf8_locale_start(void)
{
    bool has_own = try_locale("");
    is_announced = has_own || environment_names_utf8();
    /* Prefer C.UTF-8 to the user's locale, so that case folding is the same for everybody. */
    if (try_locale(UTF8_LOCALE_NAME) || has_own) return;

    (void)setlocale(LC_CTYPE, "C");
    char *folder = mem_printf("%s/etcd-locale-XXXXXX", temporary_folder());
    if (mkdtemp(folder) != NULL) {
        load_tables_through(folder);
        rmdir(folder);
    }
    free(folder);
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
