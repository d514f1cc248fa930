#include "server/refused_start.h"

#include "server/conditions/conditions.h"
#include "server/security.h"
#include "server/self_monitor.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

/* Whether this option is needed to reach the other members. `text` is a flag without its dashes, or an
 * environment variable without "ETCD_". All needed options take a value. */
static bool is_needed(const char *text)
{
    static const char *const names[] = {"name",
                                        "data-dir",
                                        "initial-cluster",
                                        "config-file",
                                        "peer-trusted-ca-file",
                                        "peer-cert-file",
                                        "peer-key-file",
                                        "peer-client-cert-file",
                                        "peer-client-key-file"};
    char name[32] = "";
    for (size_t i = 0; i + 1 < sizeof(name) && text[i] != '\0' && text[i] != '='; i++)
        name[i] = (char)(text[i] == '_' ? '-' : tolower((unsigned char)text[i]));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(name, names[i]) == 0) return true;
    return false;
}

static char **needed_arguments(struct arena *arena, int argc, char **argv, int *count)
{
    char **kept = arena_zalloc(arena, ((size_t)argc + 1) * sizeof(*kept));
    *count = 0;
    kept[(*count)++] = argv[0];
    for (int i = 1; i < argc; i++) {
        if (argv[i][0] != '-' || !is_needed(argv[i] + strspn(argv[i], "-"))) continue;
        kept[(*count)++] = argv[i];
        if (strchr(argv[i], '=') == NULL && i + 1 < argc) kept[(*count)++] = argv[++i];
    }
    return kept;
}

static char **needed_variables(struct arena *arena, char **environment)
{
    size_t count = 0;
    while (environment[count] != NULL) count++;
    char **kept = arena_zalloc(arena, (count + 1) * sizeof(*kept)), **end = kept;
    for (; *environment != NULL; environment++)
        if (strncmp(*environment, "ETCD_", 5) == 0 && is_needed(*environment + 5)) *end++ = *environment;
    return kept;
}

static void report_to_peers(const struct options *options, const struct error *error)
{
    struct security security = {0};
    struct error *words = error_new(ERROR_INVALID, "it refuses its settings: %s", error->text);
    error_free(security_init(&security, options, conditions_open(&log_discard)));
    self_monitor_fail_to_start(options, security.dial, words);
    conditions_close();
    security_deinit(&security);
    error_free(words);
}

void refused_start_report(int argc, char **argv, char **environment, const struct error *error)
{
    struct arena *arena = arena_new();
    struct options_parsed parsed;
    int count;
    char **arguments = needed_arguments(arena, argc, argv, &count);
    struct error *failure = options_parse(count, arguments, needed_variables(arena, environment), &parsed);
    const struct options *options = &parsed.options;
    if (failure == NULL && options->data_dir[0] != '\0' &&
        access(arena_printf(arena, "%s/member", options->data_dir), F_OK) == 0)
        report_to_peers(options, error);
    error_free(failure);
    options_deinit(&parsed);
    arena_free(arena);
}
