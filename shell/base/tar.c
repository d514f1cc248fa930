#include "shell/base/tar.h"

#include "base/escape.h"
#include "base/memory.h"
#include "fs/output_file.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

/* A tar archive consists of records of 512 bytes: for each file a header (POSIX.1-1988, "ustar") and its
 * content, padded with zeros. Two empty records end it. */
enum { RECORD = 512 };

struct header {
    char name[100], mode[8], user[8], group[8], size[12], modified[12], checksum[8], type, link[100];
    char magic[6], version[2], user_name[32], group_name[32], device[16], prefix[155], unused[12];
};
_Static_assert(sizeof(struct header) == RECORD, "a header is one record");

struct tar {
    struct output_file target;
    gzFile file;
    bool failed;
};

struct error *tar_open(const char *path, struct tar **result)
{
    struct output_file target;
    TRY(output_file_open(&target, path, OUTPUT_FILE_PRIVATE | OUTPUT_FILE_FIRST));
    struct tar *tar = mem_zalloc(1, sizeof(*tar));
    int descriptor = fcntl(fileno(target.stream), F_DUPFD_CLOEXEC, 0); /* zlib closes this copy */
    tar->target = target;
    tar->file = gzdopen(descriptor, "wb");
    tar->failed = tar->file == NULL;
    if (tar->failed && descriptor >= 0) close(descriptor);
    *result = tar;
    return NULL;
}

static void put(struct tar *tar, const void *data, size_t size)
{
    if (!tar->failed && size > 0) tar->failed = gzwrite(tar->file, data, (unsigned)size) != (int)size;
}

void tar_add(struct tar *tar, const char *name, struct bytes text, int64_t modified)
{
    struct buf content = {0};
    (fnmatch("*.json", name, 0) == 0 ? escape_json : escape_text)(&content, text);
    static const char zeros[RECORD];
    struct header header = {.type = '0', .magic = "ustar", .version = {'0', '0'}};
    snprintf(header.name, sizeof(header.name), "%s", name);
    snprintf(header.mode, sizeof(header.mode), "%07o", 0600);
    snprintf(header.user, sizeof(header.user), "%07o", 0);
    snprintf(header.group, sizeof(header.group), "%07o", 0);
    snprintf(header.size, sizeof(header.size), "%011zo", content.size);
    snprintf(header.modified, sizeof(header.modified), "%011llo", (unsigned long long)modified);
    /* The checksum is computed with blanks in its own field. */
    memset(header.checksum, ' ', sizeof(header.checksum));
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(header); i++) sum += ((const unsigned char *)&header)[i];
    snprintf(header.checksum, sizeof(header.checksum), "%06o", sum);
    put(tar, &header, sizeof(header));
    put(tar, content.data, content.size);
    put(tar, zeros, (RECORD - content.size % RECORD) % RECORD);
    buf_deinit(&content);
}

struct error *tar_close(struct tar *tar)
{
    static const char end[2 * RECORD];
    struct error *error = NULL;
    put(tar, end, sizeof(end));
    if (tar->file != NULL && gzclose(tar->file) != Z_OK) tar->failed = true;
    if (tar->failed) error = error_new(ERROR_IO, "%s could not be written", tar->target.destination.path);
    error = output_file_close(&tar->target, error);
    free(tar);
    return error;
}
