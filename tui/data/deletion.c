#include "tui/data/deletion.h"

#include "base/text.h"

#include <assert.h>
#include <inttypes.h>

void deletion_clear(struct deletion *deletion)
{
    for (size_t i = 0; i < deletion->count; i++) {
        buf_deinit(&deletion->ranges[i].key);
        buf_deinit(&deletion->ranges[i].end);
    }
    *deletion = (struct deletion){.first_id = deletion->first_id + deletion->count};
}

void deletion_add(struct deletion *deletion, struct bytes key, bool is_prefix)
{
    assert(deletion->count < DELETION_RANGES_MAX);
    struct deletion_range *range = &deletion->ranges[deletion->count++];
    buf_append_bytes(&range->key, key);
    if (is_prefix) key_request_prefix_end(key, &range->end);
}

bool deletion_next(struct deletion *deletion, struct key_request *request)
{
    if (deletion->asked == deletion->count) return false;
    const struct deletion_range *range = &deletion->ranges[deletion->asked];
    *request = (struct key_request){.id = deletion->first_id + deletion->asked++,
                                    .kind = KEY_REQUEST_COUNT,
                                    .key = buf_bytes(&range->key),
                                    .range_end = buf_bytes(&range->end)};
    return true;
}

enum deletion_state deletion_answer(struct deletion *deletion, const struct key_answer *answer)
{
    if (answer->id < deletion->first_id) return DELETION_COUNTING;
    if (answer->error != NULL) {
        deletion_clear(deletion);
        return DELETION_FAILED;
    }
    deletion->ranges[answer->id - deletion->first_id].revision = answer->revision;
    deletion->keys += answer->count;
    return ++deletion->answered == deletion->count ? DELETION_COUNTED : DELETION_COUNTING;
}

static void write_range(const struct deletion_range *range, const char *separator, struct buf *out)
{
    text_go_quote(out, buf_bytes(&range->key));
    if (range->end.size == 0) return;
    buf_append_string(out, separator);
    text_go_quote(out, buf_bytes(&range->end));
}

void deletion_write(const struct deletion *deletion, struct buf *out)
{
    for (size_t i = 0; i < deletion->count; i++) {
        buf_append_string(out, "create(");
        write_range(&deletion->ranges[i], ", ", out);
        buf_printf(out, ") < \"%" PRId64 "\"\n", deletion->ranges[i].revision + 1);
    }
    for (size_t i = 0; i < deletion->count; i++) {
        buf_append_string(out, deletion->ranges[i].end.size > 0 ? "\ndel --range -- " : "\ndel -- ");
        write_range(&deletion->ranges[i], " ", out);
    }
    buf_append_string(out, "\n\n\n");
}
