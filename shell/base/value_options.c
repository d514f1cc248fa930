#include "shell/base/value_options.h"

#include "tools/value/keyring.h"

struct shell_keyring {
    const char *path;
    const struct keyring *keyring;
    const struct shell_keyring *next;
};

static struct value_options options_of(const struct shell *shell, const struct flag_set *flags)
{
    const struct shell_keyring *known = shell->keyrings;
    while (known != NULL && strcmp(known->path, flag_string(flags, "encryption-config")) != 0)
        known = known->next;
    return (struct value_options){.shows_secrets = flag_bool(flags, "show-secrets"),
                                  .shows_managed_fields = flag_bool(flags, "show-managed-fields"),
                                  .keyring = known != NULL ? known->keyring : NULL};
}

static struct error *load(struct shell *shell, const char *path)
{
    if (shell->session_arena == NULL) shell->session_arena = arena_new();
    struct shell_keyring *added = arena_alloc(shell->session_arena, sizeof(*added));
    *added = (struct shell_keyring){arena_strdup(shell->session_arena, path), NULL, shell->keyrings};
    TRY(keyring_load(path, shell->session_arena, &added->keyring));
    shell->keyrings = added;
    return NULL;
}

int value_options_prepare(struct shell *shell, const struct flag_set *flags)
{
    const char *path = flag_string(flags, "encryption-config");
    struct error *error = path[0] != 0 && options_of(shell, flags).keyring == NULL ? load(shell, path) : NULL;
    int status = shell_status_of(shell, SHELL_BAD_ARGUMENTS, error);
    shell->style.values = options_of(shell, flags);
    return status;
}

struct value_options value_options_of_session(const struct shell *shell)
{
    return options_of(shell, &shell->session_flags);
}
