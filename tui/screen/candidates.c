#include "tui/screen/candidates.h"

void candidates_offer(struct candidates *candidates, const char *text)
{
    struct bytes word = bytes_from_string(text);
    if (!bytes_starts_with(word, candidates->partial)) return;
    if (candidates->count++ == 0) buf_append_bytes(&candidates->common, word);
    candidates->common.size = bytes_common_prefix(buf_bytes(&candidates->common), word);
    buf_printf(candidates->choices, "%s%s", candidates->count > 1 ? "  " : "", text);
}

void candidates_finish(struct candidates *candidates, struct buf *addition)
{
    if (candidates->count > 0)
        buf_append(addition, candidates->common.data + candidates->partial.size,
                   candidates->common.size - candidates->partial.size);
    if (candidates->count == 1) buf_append_byte(addition, ' ');
    if (candidates->count <= 1) buf_clear(candidates->choices);
    buf_deinit(&candidates->common);
}
