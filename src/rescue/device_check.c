#include "rescue/device_check.h"

#include "base/cstring.h"
#include "base/memory.h"
#include "fs/files.h"

#include <errno.h>
#include <stdlib.h>

enum { READ_STEP_BYTES = 1 << 20 };

static bool handles_differ(struct fs_file *cache, struct fs_file *device)
{
    uint8_t *memory = mem_alloc(2 * READ_STEP_BYTES + FS_BLOCK);
    uint8_t *stored = memory + FS_BLOCK - (uintptr_t)memory % FS_BLOCK, *cached = stored + READ_STEP_BYTES;
    size_t size = READ_STEP_BYTES, stored_size = 0;
    bool differ = false;
    fs_file_bypass_cache(device);
    for (uint64_t offset = 0; !differ && size == READ_STEP_BYTES && fs_file_is_direct(device);
         offset += READ_STEP_BYTES) {
        struct error *error = fs_file_pread(cache, cached, READ_STEP_BYTES, offset, &size);
        if (error == NULL) error = fs_file_pread(device, stored, READ_STEP_BYTES, offset, &stored_size);
        differ = error != NULL ? error->system == EIO
                               : !bytes_equal(bytes_of(cached, size), bytes_of(stored, stored_size));
        error_free(error);
    }
    free(memory);
    return differ;
}

static bool differs_on_device(const char *path)
{
    struct fs_file *cache = NULL, *device = NULL;
    bool differs = call_succeeds(fs_open(fs_real(), path, FS_READ, &cache)) &&
                   call_succeeds(fs_open(fs_real(), path, FS_READ, &device)) && handles_differ(cache, device);
    if (cache != NULL) error_free(fs_file_close(cache));
    if (device != NULL) error_free(fs_file_close(device));
    return differs;
}

static bool part_differs(const struct rescue_part *part, struct arena *arena)
{
    struct fs_listing segments;
    if (part->kind != RESCUE_LOG) return differs_on_device(part->path);
    if (!call_succeeds(fs_list_in(fs_real(), part->path, arena, &segments))) return false;
    for (size_t i = 0; i < segments.count; i++)
        if (string_ends_with(segments.names[i], ".wal") && differs_on_device(segments.paths[i])) return true;
    return false;
}

bool rescue_check_device(struct rescue_source *source)
{
    bool found = false;
    for (size_t i = 0; i < source->parts.count; i++) {
        struct rescue_part *part = &source->parts.items[i];
        if (part->condition != RESCUE_INTACT || !part_differs(part, source->arena)) continue;
        part->condition = RESCUE_DAMAGED;
        part->detail = "it is intact in this host's page cache, but not on the device";
        found = true;
    }
    return found;
}
