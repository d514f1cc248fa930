#include "tui/data/recording.h"

#include "api/message.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "base/wire.h"
#include "base/wrap.h"
#include "fs/output_file.h"
#include "tools/triage/judge/refresh.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum record_field {
    FIELD_RECORD = 1, /* The only field of the file. */
    /* A record begins with one of these three fields, which gives its kind. */
    FIELD_BEGIN = 1,   /* the first record: the version of the format */
    FIELD_REFRESH = 2, /* a refresh of the model; always 1 */
    FIELD_ANSWER = 3,  /* an answer of the cluster: 1 + enum answer_kind */
    /* The other fields are the record's content. */
    FIELD_NOW = 4,
    FIELD_WALL = 5,
    FIELD_SERIAL = 6,
    FIELD_ROUND_TRIP = 7,
    FIELD_FAILURE = 8,
    FIELD_MESSAGE = 9,
    FIELD_PAGE = 10,     /* a whole metrics page */
    FIELD_SAME = 11,     /* how many lines to copy from the member's previous page */
    FIELD_LINE = 12,     /* replaces the next line of that page */
    FIELD_ENDPOINT = 13, /* in the first record: an endpoint that the user gave */
    FIELD_INTERVAL = 14, /* in the first record: the time between refreshes */
    FIELD_TROUBLE = 15,  /* for FIELD_FAILURE: enum model_trouble */
};

enum { VERSION = 1, FILE_SIZE_MAX = 1024 * 1024 * 1024 };

/* The last metrics page of each member, by serial. */
struct pages {
    struct {
        uint64_t serial;
        struct buf text;
    } items[MODEL_MEMBERS_MAX];
    size_t count, next;
};

static struct buf *page_of(struct pages *pages, uint64_t serial)
{
    for (size_t i = 0; i < pages->count; i++)
        if (pages->items[i].serial == serial) return &pages->items[i].text;
    size_t at = pages->next++ % MODEL_MEMBERS_MAX;
    if (pages->count < MODEL_MEMBERS_MAX) pages->count++;
    pages->items[at].serial = serial;
    buf_clear(&pages->items[at].text);
    return &pages->items[at].text;
}

static void pages_deinit(struct pages *pages)
{
    for (size_t i = 0; i < pages->count; i++) buf_deinit(&pages->items[i].text);
}

/* Removes the first line from *text and returns it with its newline. Returns empty bytes at the end. */
static struct bytes next_line(struct bytes *text)
{
    const uint8_t *end = bytes_find_byte(*text, '\n');
    size_t size = end == NULL ? text->size : (size_t)(end - text->data) + 1;
    return bytes_take(text, size);
}

/* ---- Writing ---- */

struct recorder {
    FILE *file;
    char *path;
    struct pages pages;
    struct buf record;
};

/* Appends the record to the file. Nothing is written after an error, so that the file has no hole. */
static void write_record(struct recorder *recorder)
{
    struct buf framed = {0};
    wire_bytes_field(&framed, FIELD_RECORD, buf_bytes(&recorder->record));
    if (!ferror(recorder->file)) (void)fwrite(framed.data, 1, framed.size, recorder->file);
    buf_deinit(&framed);
    buf_clear(&recorder->record);
}

struct error *recorder_open(const char *path, const struct model *model, struct recorder **result)
{
    struct stat found;
    if (stat(path, &found) == 0 && S_ISREG(found.st_mode) && found.st_size > 0)
        return error_new(ERROR_EXISTS, "%s already exists: record to another file, or remove it", path);
    FILE *file;
    TRY(output_file_open_growing(path, false, &file));
    struct recorder *recorder = mem_zalloc(1, sizeof(*recorder));
    recorder->file = file;
    recorder->path = mem_strdup(path);
    wire_uint_field(&recorder->record, FIELD_BEGIN, VERSION);
    wire_uint_field(&recorder->record, FIELD_INTERVAL, (uint64_t)model->interval);
    for (size_t i = 0; i < model->member_count; i++)
        wire_bytes_field(&recorder->record, FIELD_ENDPOINT, bytes_from_string(model->members[i]->endpoint));
    write_record(recorder);
    *result = recorder;
    return NULL;
}

/* Writes only the changed lines of a metrics page, or the whole page if its number of lines has changed. */
static void write_page(struct recorder *recorder, uint64_t serial, struct bytes page)
{
    struct buf *last = page_of(&recorder->pages, serial), changes = {0};
    struct bytes before = buf_bytes(last), now = page;
    size_t same = 0;
    bool is_alike = last->size > 0;
    while (is_alike && now.size > 0) {
        struct bytes old = next_line(&before), new = next_line(&now);
        is_alike = old.size > 0;
        same++;
        if (bytes_equal(old, new)) continue;
        wire_uint_field(&changes, FIELD_SAME, same - 1);
        wire_bytes_field(&changes, FIELD_LINE, new);
        same = 0;
    }

    is_alike = is_alike && before.size == 0;
    if (is_alike)
        buf_append_bytes(&recorder->record, buf_bytes(&changes));
    else
        wire_bytes_field(&recorder->record, FIELD_PAGE, page);
    buf_deinit(&changes);

    buf_clear(last);
    buf_append_bytes(last, page);
}

/* Packs a client list without its request statistics. Those contain key prefixes, which must not be recorded. */
static void pack_without_keys(struct buf *out, const ProtobufCMessage *message)
{
    struct arena *arena = arena_new();
    Cetcdpb__ClientListResponse *list = (void *)message_copy(message, arena);
    list->n_requests = 0;
    for (size_t i = 0; i < list->n_clients; i++)
        list->clients[i]->n_requests = list->clients[i]->n_prefixes = 0;
    message_pack(out, &list->base);
    arena_free(arena);
}

void recorder_answer(struct recorder *recorder, const struct answer *answer)
{
    struct buf *record = &recorder->record;
    if (answer->kind == ANSWER_RULES) return; /* do not record traffic rules: they contain key prefixes */
    wire_uint_field(record, FIELD_ANSWER, 1 + (uint64_t)answer->kind);
    wire_uint_field(record, FIELD_NOW, (uint64_t)answer->now);
    wire_uint_field(record, FIELD_WALL, (uint64_t)answer->wall);
    wire_uint_field(record, FIELD_SERIAL, answer->serial);
    wire_uint_field(record, FIELD_ROUND_TRIP, (uint64_t)answer->round_trip);

    if (answer->failure.why != NULL) {
        wire_bytes_field(record, FIELD_FAILURE, bytes_from_string(answer->failure.why));
        wire_uint_field(record, FIELD_TROUBLE, answer->failure.trouble);
    } else if (answer->message != NULL) {
        struct buf packed = {0};
        if (answer->kind == ANSWER_CLIENTS)
            pack_without_keys(&packed, answer->message);
        else
            message_pack(&packed, answer->message);
        wire_bytes_field(record, FIELD_MESSAGE, buf_bytes(&packed));
        buf_deinit(&packed);
    } else {
        write_page(recorder, answer->serial, answer->page);
    }
    write_record(recorder);
}

void recorder_refresh(struct recorder *recorder, int64_t now, int64_t wall)
{
    wire_uint_field(&recorder->record, FIELD_REFRESH, 1);
    wire_uint_field(&recorder->record, FIELD_NOW, (uint64_t)now);
    wire_uint_field(&recorder->record, FIELD_WALL, (uint64_t)wall);
    write_record(recorder);
    /* Flush at each refresh, so that the recording survives if the program is killed. */
    (void)fflush(recorder->file);
}

struct error *recorder_close(struct recorder *recorder)
{
    if (recorder == NULL) return NULL;
    struct error *error = output_file_sync_and_close(recorder->file, recorder->path);
    if (error != NULL) error = error_wrap(error, "%s is incomplete: it could not be written", recorder->path);
    pages_deinit(&recorder->pages);
    buf_deinit(&recorder->record);
    free(recorder->path);
    free(recorder);
    return error;
}

/* ---- Reading ---- */

struct step {
    bool is_refresh;
    struct answer answer;         /* a refresh uses only its `now` and `wall` */
    const struct scrape *metrics; /* stored parsed, because each rewind applies the step again */
    const char *event;            /* if not NULL, the step only adds this to the model's events */
};

struct recording {
    struct arena *arena; /* holds the memory of the steps */
    struct step *steps;
    size_t count;
    size_t *refreshes; /* the index in `steps` of each refresh */
    size_t refresh_count;
    int64_t interval;
    const char *endpoints[MODEL_MEMBERS_MAX];
    size_t endpoint_count;
    struct model *model;
    size_t at; /* index of the next step to apply */
};

/* ---- Converting what earlier releases recorded ---- */

enum {
    EVENT_COLUMNS = 64,   /* so that the overview shows a whole event in a terminal of 80 columns */
    FIELDS_UP_TO_AGE = 4, /* after a fact's value: its sign, others, degree and age (facts_write) */
};

/* What the conversion remembers of the steps so far. */
struct upgrade {
    bool has_reports;     /* members have sent reports of their own */
    struct pages stories; /* each member's last postmortem in sentences */
};

/* Release 0.3 recorded a postmortem as finished sentences, such as "cause: its disk is full". They cannot be judged
 * again, so they become events whenever they change. */
static void add_story_as_events(struct recording *recording, struct upgrade *upgrade,
                                const struct answer *answer)
{
    struct buf story = {0}, *before = page_of(&upgrade->stories, answer->serial);
    for (struct bytes rest = bytes_from_string(answer->failure.why); rest.size > 0;) {
        struct bytes line = next_line(&rest);
        if (bytes_starts_with(line, BYTES_LITERAL("text: ")))
            buf_append_bytes(&story, bytes_skip(line, strlen("text: ")));
        if (bytes_starts_with(line, BYTES_LITERAL("cause: ")) ||
            bytes_starts_with(line, BYTES_LITERAL("advice: ")))
            buf_append_bytes(&story, line);
    }

    const char *rest = bytes_equal(buf_bytes(&story), buf_bytes(before)) ? "" : buf_string(&story);
    const char **lines = NULL;
    size_t count = 0;
    while (*rest != 0) {
        struct bytes line =
            wrap_next(&rest, (struct wrap){.columns = EVENT_COLUMNS, .breaks_at_newline = true});
        ARRAY_ADD(lines, count, arena_string(recording->arena, line));
    }
    /* Events are listed newest first. */
    while (count > 0) ARRAY_ADD(recording->steps, recording->count, (struct step){.event = lines[--count]});

    free(lines);
    buf_deinit(before);
    *before = story;
}

/* Releases 0.5 to 0.7 recorded the fact HOST_LACKS, with a count, for errors in a local member's log. It becomes
 * LOGS_DAMAGE, with their age. It was ignored for members that send reports, because those say more. */
static const char *upgrade_facts(struct arena *arena, const char *facts)
{
    struct buf out = {0};
    for (struct bytes rest = bytes_from_string(facts); rest.size > 0;) {
        struct bytes line = next_line(&rest), fields = line, subject = bytes_split(&fields, '\t');
        if (!bytes_equal(bytes_split(&fields, '\t'), BYTES_LITERAL("HOST_LACKS"))) {
            buf_append_bytes(&out, line);
            continue;
        }

        bytes_split(&fields, '\t'); /* the count */
        struct bytes later = fields, age = BYTES_EMPTY;
        for (int i = 0; i < FIELDS_UP_TO_AGE; i++) age = bytes_split(&later, '\t');
        buf_printf(&out, "%.*s\tLOGS_DAMAGE\t%.*s\t", (int)subject.size, subject.data, (int)age.size,
                   age.data);
        buf_append_bytes(&out, fields);
    }
    return arena_take_text(arena, &out);
}

static void upgrade_answer(struct recording *recording, struct upgrade *upgrade, struct answer *answer)
{
    upgrade->has_reports |= answer->kind == ANSWER_CONDITIONS && answer->message != NULL;
    if (answer->kind != ANSWER_LOCAL || answer->failure.why == NULL) return;

    if (string_starts_with(answer->failure.why, "text: "))
        add_story_as_events(recording, upgrade, answer);
    else if (!upgrade->has_reports && strstr(answer->failure.why, "\tHOST_LACKS\t") != NULL)
        answer->failure.why = upgrade_facts(recording->arena, answer->failure.why);
}

/* ---- Parsing the file ---- */

static void read_begin(struct recording *recording, struct bytes record)
{
    struct wire_reader reader = wire_reader_of(record);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        if (field.number == FIELD_INTERVAL) recording->interval = (int64_t)field.value;
        if (field.number != FIELD_ENDPOINT || recording->endpoint_count == MODEL_MEMBERS_MAX) continue;
        recording->endpoints[recording->endpoint_count++] = arena_string(recording->arena, field.bytes);
    }
}

/* The state for rebuilding a metrics page from the previous page and the recorded changes. */
struct change_reader {
    struct bytes before;
    struct buf page;
};

static void apply_change(struct change_reader *changes, const struct wire_field *field)
{
    if (field->number == FIELD_SAME)
        for (uint64_t i = 0; i < field->value && changes->before.size > 0; i++)
            buf_append_bytes(&changes->page, next_line(&changes->before));
    if (field->number != FIELD_LINE) return;
    (void)next_line(&changes->before);
    buf_append_bytes(&changes->page, field->bytes);
}

static void finish_page(struct recording *recording, struct step *step, struct buf *last,
                        struct change_reader *changes)
{
    buf_append_bytes(&changes->page, changes->before);
    struct scrape *scrape = arena_alloc(recording->arena, sizeof(*scrape));
    scrape_read(scrape, buf_bytes(&changes->page), step->answer.now);
    step->metrics = scrape;
    buf_deinit(last);
    *last = changes->page;
    changes->page = (struct buf){0};
}

/* Parses one record into `step`. Returns false if the record is invalid. */
static bool read_step(struct recording *recording, struct pages *pages, struct bytes record,
                      struct step *step)
{
    struct wire_reader reader = wire_reader_of(record);
    struct wire_field field;
    struct change_reader changes = {0};
    struct buf *last = NULL;
    bool good = true;

    while (good && wire_next(&reader, &field)) {
        struct answer *answer = &step->answer;
        if (field.number == FIELD_REFRESH) step->is_refresh = true;
        if (field.number == FIELD_ANSWER) {
            good = field.value >= 1 && field.value <= ANSWER_KINDS;
            if (good) answer->kind = (enum answer_kind)(field.value - 1);
        }
        if (field.number == FIELD_NOW) answer->now = (int64_t)field.value;
        if (field.number == FIELD_WALL) answer->wall = (int64_t)field.value;
        if (field.number == FIELD_ROUND_TRIP) answer->round_trip = (int64_t)field.value;
        if (field.number == FIELD_FAILURE) answer->failure.why = arena_string(recording->arena, field.bytes);
        if (field.number == FIELD_TROUBLE && field.value < MODEL_TROUBLES)
            answer->failure.trouble = (enum model_trouble)field.value;
        if (field.number == FIELD_MESSAGE) {
            const ProtobufCMessageDescriptor *descriptor = answer_descriptor(answer->kind);
            answer->message =
                descriptor == NULL ? NULL : message_unpack(descriptor, field.bytes, recording->arena, NULL);
            good = answer->message != NULL;
        }
        if (field.number == FIELD_SERIAL) {
            answer->serial = field.value;
            if (answer->kind == ANSWER_METRICS) last = page_of(pages, field.value);
            if (last != NULL) changes.before = buf_bytes(last);
        }
        if (field.number == FIELD_PAGE) {
            changes.before = BYTES_EMPTY;
            buf_append_bytes(&changes.page, field.bytes);
        }
        apply_change(&changes, &field);
    }

    const ProtobufCMessage *message = step->answer.message;
    good &=
        !reader.failed && (message == NULL || message->descriptor == answer_descriptor(step->answer.kind));
    if (good && last != NULL && step->answer.failure.why == NULL)
        finish_page(recording, step, last, &changes);
    buf_deinit(&changes.page);
    bool has_content = step->is_refresh || step->answer.failure.why != NULL || step->answer.message != NULL ||
                       step->metrics != NULL;
    return good && has_content;
}

/* Returns false if this is not a recording. Invalid data after a valid beginning ends the recording there. */
static bool read_file(struct recording *recording, struct bytes text)
{
    struct wire_reader reader = wire_reader_of(text);
    struct wire_field field, version;
    struct pages pages = {.count = 0};
    struct upgrade upgrade = {.has_reports = false};
    if (!wire_next(&reader, &field) || field.number != FIELD_RECORD || field.type != WIRE_LENGTH)
        return false;
    struct wire_reader begin = wire_reader_of(field.bytes);
    if (!wire_next(&begin, &version) || version.number != FIELD_BEGIN || version.value != VERSION)
        return false;
    read_begin(recording, field.bytes);
    while (wire_next(&reader, &field) && field.type == WIRE_LENGTH) {
        struct step step = {.is_refresh = false};
        if (!read_step(recording, &pages, field.bytes, &step)) break;
        upgrade_answer(recording, &upgrade, &step.answer);
        if (step.is_refresh) ARRAY_ADD(recording->refreshes, recording->refresh_count, recording->count);
        ARRAY_ADD(recording->steps, recording->count, step);
    }
    pages_deinit(&pages);
    pages_deinit(&upgrade.stories);
    return recording->refresh_count > 0;
}

static struct model *fresh_model(const struct recording *recording)
{
    struct model *model = model_new(recording->interval);
    model->is_playback = true;
    access_reset(&model->access, ACCESS_UNDETERMINED, NULL);
    for (size_t i = 0; i < recording->endpoint_count; i++) model_add_endpoint(model, recording->endpoints[i]);
    return model;
}

struct error *recording_open(const char *path, struct recording **result)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) return error_new(ERROR_IO, "%s cannot be read: %s", path, strerror(errno));
    struct buf text = {0};
    size_t size;
    do {
        size = fread(buf_reserve(&text, 1 << 20), 1, 1 << 20, file);
        text.size += size;
    } while (size > 0 && text.size < FILE_SIZE_MAX);
    fclose(file);

    struct recording *recording = mem_zalloc(1, sizeof(*recording));
    recording->arena = arena_new();
    bool good = read_file(recording, buf_bytes(&text));
    buf_deinit(&text);
    recording->model = fresh_model(recording);
    if (!good) {
        recording_free(recording);
        return error_new(ERROR_INVALID, "%s is empty or is not an etcdtop recording", path);
    }

    recording_go(recording, 0);
    *result = recording;
    return NULL;
}

void recording_free(struct recording *recording)
{
    if (recording == NULL) return;
    model_free(recording->model);
    arena_free(recording->arena);
    free(recording->steps);
    free(recording->refreshes);
    free(recording);
}

size_t recording_refreshes(const struct recording *recording)
{
    return recording->refresh_count;
}

int64_t recording_wall(const struct recording *recording, size_t refresh)
{
    assert(refresh < recording->refresh_count);
    return recording->steps[recording->refreshes[refresh]].answer.wall;
}

struct model *recording_model(struct recording *recording)
{
    return recording->model;
}

static void apply(struct recording *recording, const struct step *step)
{
    if (step->is_refresh)
        model_refresh(recording->model, step->answer.now, step->answer.wall);
    else if (step->event != NULL)
        model_add_event(recording->model, MODEL_NOTE, "%s", step->event);
    else if (step->metrics != NULL)
        model_apply_metrics(recording->model, step->answer.serial, step->metrics);
    else
        answer_apply(&step->answer, recording->model);
}

void recording_go(struct recording *recording, size_t refresh)
{
    assert(refresh < recording->refresh_count);
    size_t end = recording->refreshes[refresh] + 1;
    if (end < recording->at) {
        /* To go back, play from the start. Reset the model in place, because the views keep a pointer to it. */
        struct model *fresh = fresh_model(recording), old = *recording->model;
        *recording->model = *fresh;
        *fresh = old;
        model_free(fresh);
        recording->at = 0;
    }
    for (; recording->at < end; recording->at++) apply(recording, &recording->steps[recording->at]);
}
