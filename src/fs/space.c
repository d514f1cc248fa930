#include "fs/space.h"

#include "base/buf.h"
#include "base/text.h"

struct error *space_require(struct fs *fs, const char *directory, uint64_t size, uint64_t reserve)
{
    uint64_t available;
    if (!call_succeeds(fs_space(fs, directory, &available))) return NULL;
    if (available >= size && available - size >= reserve) return NULL;

    struct buf text = {0};
    text_humanize_bytes(&text, available);
    buf_append_string(&text, " are free, but it needs ");
    text_humanize_bytes(&text, size);
    if (reserve > 0) {
        buf_append_string(&text, " and a reserve of ");
        text_humanize_bytes(&text, reserve);
    }
    struct error *error =
        error_new(ERROR_NO_SPACE, "no space left on device for %s: %s; remove files or enlarge the disk",
                  directory, buf_string(&text));
    buf_deinit(&text);
    return error;
}
