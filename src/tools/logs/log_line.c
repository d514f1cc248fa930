#include "tools/logs/log_line.h"

#include "tools/logs/loose_json.h"

const char *log_line_field(const struct log_line *line, const char *name, struct buf *value)
{
    struct bytes key = bytes_from_string(name);
    struct loose_json json = loose_json_open(line->fields);

    buf_clear(value);
    while (loose_json_next(&json)) {
        if (!bytes_equal(json.key, key)) continue;
        if (!json.value.is_cut || bytes_find_byte(json.value.text, ' ') != NULL)
            loose_json_append(value, json.value);
        break;
    }
    return buf_string(value);
}
