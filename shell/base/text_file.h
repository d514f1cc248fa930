/* text_file: reads the lines of a file or pipe in UTF-8 (base/utf8_text.h). A file belongs to one thread. */
#ifndef SHELL_BASE_TEXT_FILE_H
#define SHELL_BASE_TEXT_FILE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"

struct text_file {
    const char *name; /* for messages */
    size_t line;      /* number of the last returned line */
    int descriptor;
    struct buf text;
    size_t used; /* bytes of `text` that were returned */
    bool ended;
};

/* Opens a file, and keeps a pointer to `path`. The path "-" means standard input; `start` then holds any
 * bytes that the caller has already read from it. After an error, there is nothing to close. */
struct error *text_file_open(struct text_file *file, const char *path, struct bytes start)
    __attribute__((warn_unused_result));
void text_file_close(struct text_file *file);
/* Reads a line including its line break. It is valid until the next call, and empty at the end. Fails on
 * UTF-16 or UTF-32 (with EILSEQ), a line longer than LINE_SIZE_MAX, and a read that fails or is interrupted. Errors
 * name the file. */
struct error *text_file_read_line(struct text_file *file, struct bytes *line)
    __attribute__((warn_unused_result));

/* The path, or "standard input". */
const char *text_file_name(const char *path);

#endif
