#include "shell/base/tar.h"

#include "base/escape.h"
#include "base/memory.h"
#include "fs/output_file.h"
#include "tools/logs/libarchive.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

struct tar {
    struct output_file target;
    struct archive *archive;
    bool failed;
};

struct error *tar_open(const char *path, struct tar **result)
{
    if (libarchive() == NULL) return error_new(ERROR_IO, LIBARCHIVE_MISSING);
    struct output_file target;
    TRY(output_file_open(&target, path, OUTPUT_FILE_PRIVATE | OUTPUT_FILE_FIRST));
    struct tar *tar = mem_alloc(sizeof(*tar));
    *tar = (struct tar){target, .archive = libarchive()->write_new()};
    tar->failed = libarchive()->write_set_format_gnutar(tar->archive) != ARCHIVE_OK ||
                  libarchive()->write_add_filter_gzip(tar->archive) != ARCHIVE_OK ||
                  libarchive()->write_open_fd(tar->archive, fileno(target.stream)) != ARCHIVE_OK;
    *result = tar;
    return NULL;
}

void tar_add(struct tar *tar, const char *name, struct bytes text, int64_t modified)
{
    struct buf content = {0};
    (fnmatch("*.json", name, 0) == 0 ? escape_json : escape_text)(&content, text);
    struct archive_entry *entry = libarchive()->entry_new();
    libarchive()->entry_set_pathname(entry, name);
    libarchive()->entry_set_mode(entry, AE_IFREG | 0600);
    libarchive()->entry_set_size(entry, (int64_t)content.size);
    libarchive()->entry_set_mtime(entry, modified, 0);

    tar->failed = tar->failed || libarchive()->write_header(tar->archive, entry) < ARCHIVE_WARN ||
                  libarchive()->write_data(tar->archive, content.data, content.size) != (ssize_t)content.size;
    libarchive()->entry_free(entry);
    buf_deinit(&content);
}

struct error *tar_close(struct tar *tar)
{
    struct error *error = NULL;
    if (libarchive()->write_close(tar->archive) != ARCHIVE_OK || tar->failed)
        error = error_new(ERROR_IO, "%s could not be written", tar->target.destination.path);
    libarchive()->write_free(tar->archive);
    error = output_file_close(&tar->target, error);
    free(tar);
    return error;
}
