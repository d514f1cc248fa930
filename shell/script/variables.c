#include "shell/script/variables.h"

#include "shell/base/line.h"

#include <stdlib.h>

void variables_deinit(struct variables *variables)
{
    struct variable *variable = variables->first;
    HASH_CLEAR(hh, variables->first);
    while (variable != NULL) {
        struct variable *next = variable->hh.next;
        buf_deinit(&variable->value);
        free(variable->name);
        free(variable);
        variable = next;
    }
}

static struct variable *find(const struct variables *variables, struct bytes name)
{
    struct variable *variable;
    HASH_FIND(hh, variables->first, name.data, name.size, variable);
    return variable;
}

struct variable *variables_declare(struct variables *variables, const char *name)
{
    struct variable *variable = find(variables, bytes_from_string(name));
    if (variable != NULL) return variable;
    variable = mem_zalloc(1, sizeof(*variable));
    variable->name = mem_strdup(name);
    HASH_ADD_KEYPTR(hh, variables->first, variable->name, strlen(name), variable);
    return variable;
}

void variables_set(struct variables *variables, const char *name, struct bytes value)
{
    struct variable *variable = variables_declare(variables, name);
    buf_clear(&variable->value);
    buf_append_bytes(&variable->value, value);
    variable->is_set = true;
}

void variables_copy(struct variables *variables, const struct variables *from)
{
    for (const struct variable *variable = from->first; variable != NULL; variable = variable->hh.next)
        if (variable->is_set)
            variables_set(variables, variable->name, buf_bytes(&variable->value));
        else
            variables_declare(variables, variable->name);
}

/* The size of $NAME or ${NAME} at the start of the text; 0 if there is neither. */
static size_t read_reference(struct bytes text, struct bytes *name)
{
    if (text.size < 2 || text.data[0] != '$') return 0;
    size_t start = text.data[1] == '{' ? 2 : 1;
    *name = bytes_of(text.data + start, line_name_size(bytes_skip(text, start)));
    size_t end = start + name->size;
    if (name->size == 0 || (start == 2 && (end == text.size || text.data[end] != '}'))) return 0;
    return end + start - 1;
}

struct expansion variables_expand(const struct variables *variables, struct bytes word, struct buf *out)
{
    struct expansion expansion = {0};
    for (size_t at = 0; at < word.size;) {
        struct bytes name = BYTES_EMPTY;
        size_t size = read_reference(bytes_skip(word, at), &name);
        const struct variable *variable = size > 0 ? find(variables, name) : NULL;
        if (variable == NULL) {
            if (size > 0 && expansion.unknown.size == 0) expansion.unknown = name;
            buf_append_byte(out, word.data[at++]);
            continue;
        }
        if (!variable->is_set && expansion.unset.size == 0) expansion.unset = name;
        if (variable->is_set && variable->value.size == 0 && expansion.empty.size == 0)
            expansion.empty = name;
        buf_append_bytes(out, variable->is_set ? buf_bytes(&variable->value) : BYTES_LITERAL("0"));
        expansion.count++;
        at += size;
    }
    return expansion;
}
