/* Merges the sources of a member's log since a given time, as parsed lines or as text. */
#include "tools/host/member_log.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/secret.h"
#include "tools/host/log_finder.h"
#include "tools/logs/log_reader.h"

#include <stdlib.h>

/* The position and time of one line in the text of a source. */
struct excerpt {
    int64_t wall;
    enum log_source source;
    size_t start, end;
};

struct search {
    struct log_finder finder;
    enum log_source source;
    struct {
        int64_t first, last; /* the times of the member's first and last record */
        int64_t modified;
        struct buf text; /* only for member_log_copy */
    } sources[SOURCES];

    /* The state of member_log_stream. */
    const struct log_sink *sink;
    struct log_reader *reader;
    uint64_t lines;

    /* The state of member_log_copy. */
    struct excerpt *excerpts;
    size_t excerpt_count;
    struct excerpt line;
    uint64_t number;
    bool is_kept;
};

/* ---- Choosing the lines to keep ---- */

/* A line of the kernel's log is kept if it contains one of these texts. */
static const char *const kernel_troubles[] = {"Killed process ",
                                              "oom-kill",
                                              "I/O error",
                                              "-fs error",
                                              "medium error",
                                              "Remounting filesystem read-only",
                                              "blocked for more than",
                                              NULL};

static int64_t wall_of(const struct search *search, const struct log_line *line)
{
    return line->wall != 0 ? line->wall : search->sources[search->source].modified;
}

/* Whether to keep a line. A record is dropped if an earlier source covers its time, since it is then a copy. */
static bool admit(struct search *search, const struct log_line *line)
{
    int64_t wall = wall_of(search, line);
    if (wall < search->finder.since) return false;
    if (search->source == SOURCE_KERNEL) return string_contains_any(line->message, kernel_troubles);
    if (line->is_bare || line->author != LOG_AUTHOR_MEMBER) return true;

    for (size_t earlier = 0; earlier < search->source; earlier++)
        if (wall >= search->sources[earlier].first && wall <= search->sources[earlier].last) return false;

    int64_t *first = &search->sources[search->source].first, *last = &search->sources[search->source].last;
    if (*first == 0 || wall < *first) *first = wall;
    if (wall > *last) *last = wall;
    return true;
}

/* ---- Streaming the log ---- */

static void pass_line(void *context, const struct log_line *read)
{
    struct search *search = context;
    if (!admit(search, read)) return;

    struct log_line line = *read;
    line.wall = wall_of(search, read);
    line.lacks_zone = false; /* the log was written in this host's time zone */
    if (search->finder.part.starts_midway) line.number = 0;
    search->lines++;
    search->sink->on_line(search->sink->context, &line);
}

static void pass_end(void *context, const struct log_summary *read)
{
    const struct search *search = context;
    struct log_summary summary = *read;
    summary.lines = search->lines;
    if (summary.unknown > summary.lines) summary.unknown = summary.lines;

    bool is_worth_telling = search->source < SOURCE_JOURNAL || summary.lines > 0 || summary.problem != NULL;
    if (is_worth_telling && search->sink->on_end != NULL)
        search->sink->on_end(search->sink->context, &summary);
}

static struct log_reader *reader_of(struct search *search)
{
    const struct log_part *part = &search->finder.part;
    search->sources[search->source].modified = part->modified;
    if (search->reader == NULL)
        search->reader = log_reader_new(part->name, part->modified,
                                        &(struct log_sink){search, .on_line = pass_line, .on_end = pass_end});
    return search->reader;
}

static bool feed_reader(void *context, struct bytes text)
{
    struct search *search = context;
    const struct log_sink *sink = search->sink;
    log_reader_feed(reader_of(search), text);
    return sink->on_progress == NULL || sink->on_progress(sink->context, search->finder.done, 0);
}

static void finish_reader(void *context, struct bytes text)
{
    struct search *search = context;
    (void)text;
    log_reader_finish(reader_of(search), search->finder.part.problem);
    search->reader = NULL;
    search->lines = 0;
}

void member_log_stream(const struct host *host, const struct host_member *member, int64_t since,
                       const struct log_sink *sink)
{
    struct search search = {{host, member, arena_new(), since, SIZE_MAX, .on_text = feed_reader,
                             .on_end = finish_reader, .context = &search},
                            .sink = sink};
    struct log_finder *finder = &search.finder;
    for (; search.source < SOURCE_KERNEL; search.source++) log_finder_read(finder, search.source);
    const char *absence = finder->absence != NULL ? finder->absence : HOST_NO_LOG;
    if (!finder->has_found) pass_end(&search, &(struct log_summary){.file = "the log", .problem = absence});
    log_finder_read(finder, SOURCE_KERNEL);
    arena_free(finder->arena);
}

/* ---- Copying the log ---- */

static void keep_text(void *context, struct bytes text)
{
    struct search *search = context;
    struct buf *kept = &search->sources[search->source].text;
    search->sources[search->source].modified = search->finder.part.modified;
    buf_append_bytes(kept, text);
    buf_consume(kept, kept->size - log_finder_tail(buf_bytes(kept), search->finder.limit).size);
}

/* Ends the current excerpt before the line with this number, and begins the next. */
static void find_line(struct search *search, uint64_t number)
{
    const struct buf *text = &search->sources[search->source].text;
    struct excerpt *line = &search->line;
    for (; search->number < number && line->end < text->size; search->number++)
        line->end = (size_t)((const uint8_t *)rawmemchr(text->data + line->end, '\n') + 1 - text->data);

    if (search->is_kept && line->end > line->start) ARRAY_ADD(search->excerpts, search->excerpt_count, *line);
    line->start = line->end;
}

static void mark_line(void *context, const struct log_line *line)
{
    struct search *search = context;
    find_line(search, line->number);

    bool is_foreign = search->finder.member->has_shared_log && line->author == LOG_AUTHOR_OTHER &&
                      !member_log_concerns_etcd(line);
    search->is_kept = !is_foreign && admit(search, line);
    if (line->wall > search->line.wall) search->line.wall = line->wall;
}

static void mark_source(struct search *search, enum log_source source)
{
    size_t first = search->excerpt_count;
    search->source = source;
    log_finder_read(&search->finder, source);
    int64_t modified = search->sources[source].modified;
    search->line = (struct excerpt){.source = source};
    search->number = 1;
    search->is_kept = false;

    log_read_text(buf_bytes(&search->sources[source].text), modified, mark_line, search);
    find_line(search, UINT64_MAX);

    /* If no line has a time, as in a file with only a panic, use the file's modification time. */
    for (size_t i = first; search->line.wall == 0 && i < search->excerpt_count; i++)
        search->excerpts[i].wall = modified;
}

static int compare_excerpts(const void *left, const void *right)
{
    const struct excerpt *a = left, *b = right;
    if (a->wall != b->wall) return a->wall > b->wall ? 1 : -1;
    if (a->source != b->source) return a->source > b->source ? 1 : -1;
    return (a->start > b->start) - (a->start < b->start);
}

void member_log_copy(const struct host *host, const struct host_member *member, int64_t since, size_t limit,
                     struct buf *text)
{
    struct search search = {
        .finder = {host, member, arena_new(), since, limit, .on_end = keep_text, .context = &search}};
    for (enum log_source source = 0; source < SOURCES; source++) mark_source(&search, source);

    struct excerpt *lines = search.excerpts;
    size_t count = search.excerpt_count, first = count;
    if (count > 0) qsort(lines, count, sizeof(*lines), compare_excerpts);
    for (size_t size = 0; first > 0 && size < limit; first--)
        size += lines[first - 1].end - lines[first - 1].start;

    struct buf masked = {0};
    for (size_t i = first; i < count; i++)
        secret_mask_text(&masked, bytes_of(search.sources[lines[i].source].text.data + lines[i].start,
                                           lines[i].end - lines[i].start));
    buf_append_bytes(text, log_finder_tail(buf_bytes(&masked), limit));

    buf_deinit(&masked);
    arena_free(search.finder.arena);
    free(search.excerpts);
    for (enum log_source source = 0; source < SOURCES; source++) buf_deinit(&search.sources[source].text);
}
