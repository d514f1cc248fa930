/* The reader splits the text into rows (the lines of the file), and parses rows into entries. An entry
 * may span rows: pieces from a container runtime, wrapped or pretty-printed JSON, or the journal's fields. */
#include "tools/logs/log_reader.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8_text.h"
#include "tools/logs/log_entry.h"
#include "tools/logs/scan.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

enum {
    HEAD_SIZE = 1024 * 1024,
    SLICE_SIZE = 16 * 1024,
    SAMPLE_SIZE = 4096,
    HELD_ROWS_MAX = 256,
    LOOKAHEAD_LINES = 200, /* the lookahead stops after this many lines with a time zone */
};

struct log_reader {
    char *file;
    struct log_sink sink;
    struct log_summary summary;
    struct log_parser parser;
    struct log_clock clock;

    uint64_t records; /* lines that are records, or that report a crash */
    uint64_t altered; /* JSON records whose quotes a mail or ticket system has replaced */
    bool is_refused;  /* most records are altered, so the rest would tell a wrong story */

    struct buf head; /* the first HEAD_SIZE bytes, held back until the lookahead has read them */
    bool has_begun;
    struct buf slice;

    struct buf row;
    uint64_t number;
    bool follows_carriage_return; /* the last row has ended with \r */
    bool is_overlong;             /* the current row exceeds LOG_LINE_MAX, so its rest is dropped */

    struct buf held, joined; /* an unfinished JSON object: as zero-terminated rows, and as one line */
    uint64_t held_number;
    size_t held_count;
    bool is_pretty_printed;

    struct buf journal; /* the fields collected so far of a multi-row journalctl entry, as JSON */
    uint64_t journal_number;

    /* The time and row number of the split line in parser.pieces. */
    struct log_stamp pieces_time;
    uint64_t pieces_number;

    struct log_line line; /* the line that was last passed to the sink */
    char origin[LOG_NAME_SIZE];
    struct buf message;
};

/* ---- Passing parsed entries to the sink ---- */

static void keep_piece(struct log_reader *reader, uint64_t number)
{
    struct log_parser *parser = &reader->parser;
    if (parser->pieces.size == 0) reader->pieces_number = number;
    reader->pieces_time = parser->entry.frame;
    loose_json_append(&parser->pieces, parser->entry.message);
    if (parser->pieces.size > LOG_LINE_MAX) parser->pieces.size = LOG_LINE_MAX;
}

static bool has_altered_quotes(const char *text)
{
    static const char *const keys[] = {"“level",     "”level",      "„level", "&quot;level",
                                       "&#34;level", "&#x22;level", NULL};
    return string_contains_any(text, keys);
}

/* Passes the parser's entry to the sink. */
static void emit(struct log_reader *reader, uint64_t number)
{
    struct log_parser *parser = &reader->parser;
    const struct log_entry *entry = &parser->entry;
    struct log_line *line = &reader->line;
    if (entry->kind == LOG_ENTRY_PIECE) {
        keep_piece(reader, number);
        return;
    }
    if (entry->ends_pieces && parser->pieces.size > 0) {
        number = reader->pieces_number;
        buf_clear(&parser->pieces);
    }

    buf_clear(&reader->message);
    loose_json_append(&reader->message, entry->message);
    while (reader->message.size > 0 && reader->message.data[reader->message.size - 1] <= ' ')
        reader->message.size--;
    line->message = buf_string(&reader->message);
    line->is_bare = entry->kind != LOG_ENTRY_RECORD;
    if (line->is_bare && line->message[0] == 0) return;

    /* The journal indents a message's continuation lines, and gives them no frame. */
    bool is_continuation =
        line->is_bare && !entry->is_framed && parser->origin[0] == 0 && line->message[0] == ' ';
    bool keeps_author =
        is_continuation && (line->author == LOG_AUTHOR_SYSTEMD || line->author == LOG_AUTHOR_KERNEL);
    bool keeps_origin = is_continuation || (parser->origin[0] == 0 && number == line->number);
    if (!keeps_origin) memcpy(reader->origin, parser->origin, sizeof(reader->origin));
    if (!keeps_author) line->author = entry->author;
    line->number = number;
    line->level = entry->level;
    line->fields = entry->fields;
    log_clock_resolve(&reader->clock, &entry->own, &entry->frame, line);

    line->is_unknown = entry->kind == LOG_ENTRY_UNKNOWN && !keeps_author;
    reader->summary.lines++;
    reader->summary.unknown += line->is_unknown;
    reader->records += entry->kind == LOG_ENTRY_RECORD || entry->level == LOG_FATAL;
    reader->altered += line->is_unknown && has_altered_quotes(line->message);
    reader->sink.on_line(reader->sink.context, line);
}

/* Emits the parser's entry, and any further records in the same line. */
static void emit_all(struct log_reader *reader, uint64_t number)
{
    do emit(reader, number);
    while (log_parse_rest(&reader->parser));
}

static void flush_pieces(struct log_reader *reader)
{
    struct log_parser *parser = &reader->parser;
    if (parser->pieces.size == 0) return;

    char *text = (char *)buf_take(&parser->pieces, NULL);
    log_parse_line(parser, text);
    parser->entry.frame = reader->pieces_time;
    memcpy(parser->origin, reader->origin, sizeof(parser->origin));
    emit_all(reader, reader->pieces_number);
    free(text);
}

/* ---- Joining JSON objects that span several rows ---- */

static size_t width_of(const char *row)
{
    size_t width = 0;
    for (; *row != 0; row++) width += (*row & 0xc0) != 0x80;
    return width;
}

/* Rejoins wrapped rows, and restores lost spaces. A terminal wraps all rows at one width, and copying drops trailing
 * spaces. Mail replaces a space with the line break. */
static const char *join_held(struct log_reader *reader)
{
    enum { RAGGED = 3 };
    size_t widest = 0, narrowest = SIZE_MAX, first_size = strlen(buf_string(&reader->held));
    bool has_one_size = true;
    const char *row = buf_string(&reader->held);
    for (size_t i = 0; i + 1 < reader->held_count; i++, row += strlen(row) + 1) {
        size_t width = width_of(row);
        if (width > widest) widest = width;
        if (width < narrowest) narrowest = width;
        has_one_size &= strlen(row) == first_size;
    }

    buf_clear(&reader->joined);
    row = buf_string(&reader->held);
    for (size_t i = 0; i < reader->held_count; i++, row += strlen(row) + 1) {
        bool is_short = !has_one_size && (width_of(row) < widest || widest - narrowest >= RAGGED);
        buf_append_string(&reader->joined, reader->is_pretty_printed ? scan_blanks(row) : row);
        if (is_short && !reader->is_pretty_printed && strchr(row, 0)[-1] != ' ')
            buf_append_byte(&reader->joined, ' ');
    }
    return buf_string(&reader->joined);
}

static void hold_row(struct log_reader *reader, const char *row)
{
    if (reader->held_count++ == 0) {
        buf_clear(&reader->held);
        reader->held_number = reader->number;
        reader->is_pretty_printed = row[strspn(row, " \t[{},")] == 0;
    }
    buf_append(&reader->held, row, strlen(row) + 1);
}

/* Removes the mark with which a pager or a person shows that a row is truncated. */
static struct bytes without_cut_mark(const char *row)
{
    static const char *const marks[] = {">", "...", "…"};
    size_t size = bytes_trim_end(bytes_from_string(row), " \t").size;
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++)
        if (size > strlen(marks[i]) && scan_over(row + size - strlen(marks[i]), marks[i]) != NULL)
            return bytes_of(row, size - strlen(marks[i]));
    return bytes_of(row, size);
}

/* Gives up on a JSON object that never ended. Its first row was truncated, so each row is parsed on its own. */
static void flush_held(struct log_reader *reader)
{
    const char *row = (const char *)reader->held.data;
    for (size_t i = 0; i < reader->held_count; i++, row += strlen(row) + 1) {
        buf_clear(&reader->joined);
        buf_append_bytes(&reader->joined, i == 0 ? without_cut_mark(row) : bytes_from_string(row));
        log_parse_line(&reader->parser, buf_string(&reader->joined));
        emit_all(reader, reader->held_number + i);
    }
    reader->held_count = 0;
}

static bool continues_held(struct log_reader *reader, const char *row)
{
    if (*row == 0 || reader->held_count == HELD_ROWS_MAX || reader->held.size + strlen(row) > LOG_LINE_MAX)
        return false;
    if (reader->is_pretty_printed) return strchr(" \t\"}]", *row) != NULL;

    const struct log_entry *entry = &reader->parser.entry;
    log_parse_line(&reader->parser, row);
    return !entry->is_framed &&
           (entry->is_headless || (entry->kind != LOG_ENTRY_RECORD && entry->level != LOG_FATAL)) &&
           strstr(row, "{\"level\"") == NULL;
}

/* Adds the row to the unfinished JSON object. Returns false if there is none, or the row does not continue it. */
static bool add_to_held(struct log_reader *reader, const char *row)
{
    if (reader->held_count == 0) return false;
    if (!continues_held(reader, row)) {
        flush_held(reader);
        return false;
    }

    hold_row(reader, row);
    if (strchr(row, '}') == NULL) return true;
    log_parse_line(&reader->parser, join_held(reader));
    if (reader->parser.entry.is_open) return true;

    reader->held_count = 0;
    emit_all(reader, reader->held_number);
    return true;
}

/* ---- Parsing journalctl's export and verbose formats, which have a row for each field ---- */

static void add_journal_field(struct log_reader *reader, struct bytes name, struct bytes value)
{
    struct buf *journal = &reader->journal;
    if (journal->size > LOG_LINE_MAX) return;
    if (journal->size == 0 || bytes_equal(name, BYTES_LITERAL("MESSAGE")))
        reader->journal_number = reader->number;

    if (journal->size == 0) json_open(journal, NULL, '{');
    json_add_text(journal, NULL, name);
    buf_append_byte(journal, ':');
    json_add_text(journal, NULL, value);
}

static void flush_journal(struct log_reader *reader)
{
    if (reader->journal.size == 0) return;
    json_close(&reader->journal, '}');
    log_parse_line(&reader->parser, buf_string(&reader->journal));
    emit(reader, reader->journal_number);
    buf_clear(&reader->journal);
}

/* Collects a row of journalctl's export or verbose output. Returns false for any other row. */
static bool add_to_journal(struct log_reader *reader, const char *row)
{
    bool begins_export = SCAN_OVER_ANY(row, "__CURSOR=", "__REALTIME_TIMESTAMP=") != NULL;
    if (scan_over(row, "__CURSOR=") != NULL) flush_journal(reader);
    if (begins_export || reader->journal.size > 0) {
        const char *name = scan_blanks(row),
                   *end = name + strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
        if (*end == '=' && end > name) {
            add_journal_field(reader, bytes_between(name, end), bytes_from_string(end + 1));
            return true;
        }
        flush_journal(reader);
    }

    /* A verbose entry begins with "Fri 2026-01-02 03:04:05.678901 CET [s=CURSOR]". */
    const char *time = scan_is_letter(*row) ? scan_blanks(scan_to_blank(row)) : "";
    const char *cursor = scan_over(time, "####-") != NULL ? strstr(time, " [s=") : NULL;
    if (cursor != NULL) add_journal_field(reader, BYTES_LITERAL("time"), bytes_between(time, cursor));
    return cursor != NULL;
}

/* ---- Splitting the text into rows ---- */

/* Skips e-mail quote marks (">"). Returns "" for a Markdown fence, a grep separator or a lone array bracket. */
static const char *skip_markup(const char *row, bool is_in_object)
{
    while (row[0] == '>' && (!is_in_object || row[1] == ' ' || row[1] == '>')) row += 1 + (row[1] == ' ');

    const char *text = scan_blanks(row), *end = SCAN_OVER_ANY(text, "```", "~~~");
    while (end != NULL && (scan_is_letter(*end) || *end == *text)) end++;
    if (end == NULL && !is_in_object) end = SCAN_OVER_ANY(text, "--", "[", "]");
    return *text == 0 || (end != NULL && *scan_blanks(end) == 0) ? "" : row;
}

static void handle_row(struct log_reader *reader)
{
    log_clean(&reader->row);
    const char *row = skip_markup(buf_string(&reader->row), reader->held_count > 0);
    if (add_to_held(reader, row) || add_to_journal(reader, row) || *row == 0) return;

    log_parse_line(&reader->parser, row);
    if (reader->parser.entry.is_open)
        hold_row(reader, row);
    else
        emit_all(reader, reader->number);
}

/* Handles a row that has reached LOG_LINE_MAX. One long record is truncated. If the row has many records, as an
 * exported array does, those in its first half are emitted to make room. */
static void handle_full_row(struct log_reader *reader)
{
    struct log_parser *parser = &reader->parser;
    const char *start = buf_string(&reader->row), *taken = start;
    flush_held(reader);
    flush_journal(reader);

    log_parse_line(parser, start);
    do {
        bool is_whole = parser->entry.rest != NULL && *parser->entry.rest != 0;
        if (is_whole || taken == start) emit(reader, reader->number);
        if (!is_whole) break;
        taken = parser->entry.rest;
    } while (taken - start < LOG_LINE_MAX / 2 && log_parse_rest(parser));

    reader->is_overlong = taken == start;
    buf_consume(&reader->row, reader->is_overlong ? reader->row.size : (size_t)(taken - start));
}

static void add_to_row(struct log_reader *reader, struct bytes text)
{
    while (text.size > 0 && !reader->is_overlong) {
        buf_append_bytes(&reader->row, bytes_take(&text, MIN(text.size, LOG_LINE_MAX - reader->row.size)));
        if (text.size > 0) handle_full_row(reader);
    }
}

/* Finishes the current row. `ending` is a line break or a zero byte. Zeros appear where an open file was truncated,
 * or a crash lost some data. */
static void end_row(struct log_reader *reader, char ending)
{
    bool is_empty = reader->row.size == 0 && !reader->is_overlong;
    bool has_ended = is_empty && (reader->follows_carriage_return || ending == 0);
    reader->follows_carriage_return = ending == '\r';
    if (has_ended) return;

    handle_row(reader);
    buf_clear(&reader->row);
    reader->is_overlong = false;
    reader->number += ending != 0;
}

/* ---- Splitting the text ---- */

bool log_reader_accepts(struct bytes head)
{
    enum { BYTES_PER_CONTROL = 25 }; /* in random data, one byte in 10 is a control byte */
    size_t controls = 0, seen = 0;
    for (size_t i = 0; i < head.size && seen < SAMPLE_SIZE; i++) {
        uint8_t byte = head.data[i];
        if (byte == 0 && (i == 0 || head.data[i - 1] == 0)) continue;
        seen++;
        controls += byte < '\t' || (byte > '\r' && byte < ' ' && byte != '\033');
    }
    return controls <= 1 + seen / BYTES_PER_CONTROL;
}

/* Processes up to SLICE_SIZE bytes of the text, and returns the rest. */
static struct bytes process_slice(struct log_reader *reader, struct bytes text)
{
    size_t size = text.size < SLICE_SIZE ? text.size : SLICE_SIZE;
    buf_clear(&reader->slice);
    buf_append(&reader->slice, text.data, size);

    for (const char *at = buf_string(&reader->slice), *end = at + reader->slice.size; at < end;) {
        size_t length = strcspn(at, "\r\n");
        add_to_row(reader, bytes_of(at, length));
        at += length;
        if (at < end) end_row(reader, *at++);
    }
    return bytes_skip(text, size);
}

/* ---- Creating, feeding and finishing a reader ---- */

struct log_reader *log_reader_new(const char *file, int64_t modified, const struct log_sink *sink)
{
    struct log_reader *reader = mem_zalloc(1, sizeof(*reader));
    reader->file = mem_strdup(file);
    reader->sink = *sink;
    reader->summary.file = reader->file;
    reader->clock.modified = modified > 0 ? modified : time(NULL) * SECOND;
    reader->number = 1;
    reader->line =
        (struct log_line){.file = reader->file, .origin = reader->origin, .program = reader->parser.program};
    return reader;
}

static void flush(struct log_reader *reader)
{
    end_row(reader, 0);
    flush_held(reader);
    flush_journal(reader);
    flush_pieces(reader);
}

static void reader_free(struct log_reader *reader)
{
    struct buf *buffers[] = {&reader->slice,  &reader->row,     &reader->held,
                             &reader->joined, &reader->journal, &reader->message};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    log_parser_deinit(&reader->parser);
    free(reader->file);
    free(reader);
}

/* A second reader, which runs ahead to find the year, the zones and the kind of frames. */
struct lookahead {
    struct log_reader *reader;
    struct log_clock *clock;
    size_t lines_with_zone;
};

static void on_lookahead_line(void *context, const struct log_line *line)
{
    struct lookahead *lookahead = context;
    log_clock_learn(lookahead->clock, &lookahead->reader->clock);
    lookahead->lines_with_zone += line->wall != 0 && !line->lacks_zone;
}

/* Reads the buffered head of the file twice: first with a lookahead reader, to learn the year, the time zones
 * and the kind of frames, and then to emit its lines. */
static void process_head(struct log_reader *reader)
{
    struct lookahead lookahead = {.clock = &reader->clock};
    struct bytes head = buf_bytes(&reader->head);
    (void)utf8_text_begin(&head); /* a log may begin with zeros */
    struct bytes text = head;
    lookahead.reader = log_reader_new("", reader->clock.modified,
                                      &(struct log_sink){&lookahead, .on_line = on_lookahead_line});
    while (text.size > 0 && lookahead.lines_with_zone < LOOKAHEAD_LINES)
        text = process_slice(lookahead.reader, text);
    flush(lookahead.reader);

    const struct log_parser *seen = &lookahead.reader->parser;
    reader->parser.keeps_newlines = seen->keeps_newlines;
    reader->parser.label_count = seen->label_count;
    memcpy(reader->parser.labels, seen->labels, sizeof(seen->labels));
    reader->is_refused = lookahead.reader->altered > lookahead.reader->records;
    reader_free(lookahead.reader);

    reader->has_begun = true;
    for (text = head; text.size > 0 && !reader->is_refused;) text = process_slice(reader, text);
    buf_deinit(&reader->head);
}

void log_reader_feed(struct log_reader *reader, struct bytes text)
{
    if (!reader->has_begun) {
        buf_append_bytes(&reader->head, bytes_take(&text, MIN(text.size, HEAD_SIZE - reader->head.size)));
        if (reader->head.size == HEAD_SIZE) process_head(reader);
    }
    while (text.size > 0 && !reader->is_refused) text = process_slice(reader, text);
}

/* Returns why the text, or a part of it, could not be read as a log; or NULL. */
static const char *why_not_understood(const struct log_reader *reader)
{
    const struct log_summary *summary = &reader->summary;
    if (reader->is_refused)
        return "its quotes were turned into “ ” or &quot;, as ticket systems do: get the original file";
    if (reader->altered > 0)
        return "some lines were skipped, because their quotes were turned into “ ” or &quot;: get the "
               "original file";

    bool is_mostly_unknown = summary->unknown > LOG_PASTE_LINES_MAX && 2 * summary->unknown > summary->lines;
    if (is_mostly_unknown && reader->records == 0)
        return "its lines are in no known log format: get the log as etcd or journalctl wrote it";
    return NULL;
}

void log_reader_finish(struct log_reader *reader, const char *problem)
{
    if (!reader->has_begun) process_head(reader);
    flush(reader);

    reader->summary.problem = problem != NULL ? problem : why_not_understood(reader);
    if (reader->sink.on_end != NULL) reader->sink.on_end(reader->sink.context, &reader->summary);
    reader_free(reader);
}

void log_read_text(struct bytes text, int64_t modified, log_line_fn *on_line, void *context)
{
    struct log_reader *reader = log_reader_new("", modified, &(struct log_sink){context, .on_line = on_line});
    log_reader_feed(reader, text);
    log_reader_finish(reader, NULL);
}
