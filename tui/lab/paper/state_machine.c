#include "tui/lab/paper/state_machine.h"

#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/frame/entry_text.h"

#include <stdlib.h>
#include <string.h>

struct paper_command *paper_command_new(enum paper_operation operation, const char *key, const char *value)
{
    static const char *const signs[] = {[PAPER_NOTHING] = "",
                                        [PAPER_PUT] = "=",
                                        [PAPER_GET] = "?",
                                        [PAPER_INCREMENT] = "+1",
                                        [PAPER_CONFIGURE] = ""};
    struct paper_command *command = mem_zalloc(1, sizeof(*command));
    command->operation = operation;
    command->key = mem_strdup(key);
    command->value = operation == PAPER_PUT ? mem_strdup(value) : "";

    char *text = mem_printf("%s%s%s", key, signs[operation], command->value);
    lab_shorten(command->text, sizeof(command->text), bytes_from_string(text));
    if (operation == PAPER_PUT) command->checksums = lab_checksums_of(text);
    free(text);
    return command;
}

/* Returns the key's position in the sorted array, or where to insert it. */
static size_t key_position(const struct paper_machine *machine, const char *key)
{
    size_t place = 0;
    while (place < machine->key_count && strcmp(machine->keys[place].key, key) < 0) place++;
    return place;
}

const struct paper_key *paper_machine_find(const struct paper_machine *machine, const char *key)
{
    size_t place = key_position(machine, key);
    return place < machine->key_count && strcmp(machine->keys[place].key, key) == 0 ? &machine->keys[place]
                                                                                    : NULL;
}

static void write_key(struct paper_machine *machine, const struct paper_command *command)
{
    size_t place = key_position(machine, command->key);
    if (paper_machine_find(machine, command->key) == NULL) {
        machine->keys = array_grow(NULL, machine->keys, machine->key_count, sizeof(*machine->keys));
        memmove(&machine->keys[place + 1], &machine->keys[place],
                (machine->key_count++ - place) * sizeof(*machine->keys));
        machine->keys[place] = (struct paper_key){.key = command->key, .value = mem_strdup("0")};
    }

    struct paper_key *key = &machine->keys[place];
    long long next = (long long)(strtoull(key->value, NULL, 10) + 1);
    free(key->value);
    key->value = command->operation == PAPER_PUT ? mem_strdup(command->value) : mem_printf("%lld", next);
}

static bool has_applied(const struct paper_machine *machine, const struct paper_command *command)
{
    for (size_t i = 0; i < machine->request_count && command->request != 0; i++)
        if (machine->requests[i] == command->request) return true;
    return false;
}

bool paper_machine_is_duplicate(const struct paper_machine *machine, const struct paper_command *command)
{
    return command->has_serial && has_applied(machine, command);
}

enum paper_effect paper_machine_apply(struct paper_machine *machine, const struct paper_command *command)
{
    if (command->operation != PAPER_PUT && command->operation != PAPER_INCREMENT) return PAPER_NO_WRITE;

    bool is_known = has_applied(machine, command);
    ARRAY_ADD(machine->requests, machine->request_count, command->request);
    write_key(machine, command);
    return is_known ? PAPER_APPLIED_AGAIN : PAPER_APPLIED;
}

void paper_machine_clear(struct paper_machine *machine)
{
    for (size_t i = 0; i < machine->key_count; i++) free(machine->keys[i].value);
    free(machine->keys);
    free(machine->requests);
    *machine = (struct paper_machine){.key_count = 0};
}
