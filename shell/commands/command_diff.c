/* diff: shows the differences between two sets of keys. */
#include "base/array.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "shell/base/operand.h"
#include "shell/base/shell.h"
#include "shell/base/time_flag.h"
#include "shell/base/value_options.h"
#include "shell/commands/commands.h"
#include "shell/present/difference.h"
#include "shell/present/value_text.h"
#include "shell/transfer/key_reader.h"
#include "tools/source/opener.h"
#include "tools/source/source.h"

#include <errno.h>

static const struct flag diff_flags[] = {
    IMPLIED_PREFIX_FLAG,
    {"rev", 0, FLAG_INT, "0", "the first prefix as it was at this revision (0: now)", NULL},
    CLUSTER_AT_FLAG("at", "the first prefix as it was at this time"),
    {"to-rev", 0, FLAG_INT, "0", "the second prefix as it was at this revision (0: now)", NULL},
    CLUSTER_AT_FLAG("to-at", "the second prefix as it was at this time"),
    {"to-endpoints", 0, FLAG_STRING, "", "look for the second prefix in the cluster at these endpoints",
     NULL},
    {"from-file", 0, FLAG_STRING, "", "look for the first prefix in this snapshot, directory or export",
     NULL},
    {"to-file", 0, FLAG_STRING, "", "look for the second prefix in this snapshot, directory or export", NULL},
    {"to-wal-dir", 0, FLAG_STRING, "", "like --wal-dir, but for --to-file, if both sides are stored data",
     NULL},
    {"keys-only", 0, FLAG_BOOL, "false", "list only the keys that differ, not the differences", NULL},
    {"force", 0, FLAG_BOOL, "false", "compare an export even if it is incomplete", NULL},
    RECORD_ENCODING_FLAG,
    {0},
};

/* The exit codes of diff(1). */
enum { EXIT_DIFFERENT = 1, EXIT_TROUBLE = 2 };

#define JSON_START "{\"differences\":["

struct comparison {
    struct shell *shell;
    struct bytes prefixes[2];
    const char *wal_directories[2]; /* each side's separate WAL directory (--wal-dir, --to-wal-dir), or "" */
    bool keys_only, is_json;
    uint64_t removed, added, changed;
};

/* Writes one difference as an item of a JSON array. The first item opens the array; finish() closes it. */
static void write_json(const struct comparison *comparison, const struct record *before,
                       const struct record *after, struct buf *out)
{
    bool is_first = comparison->removed + comparison->added + comparison->changed == 0;
    buf_append_string(out, is_first ? JSON_START : ",");
    json_open(out, NULL, '{');
    json_add_string(out, "change", before == NULL ? "added" : after == NULL ? "removed" : "changed");
    json_add_bytes(out, "key", after != NULL ? after->key : before->key);

    const struct record *sides[] = {before, after};
    for (size_t i = 0; i < 2 && !comparison->keys_only; i++) {
        if (sides[i] == NULL) continue;
        if (!comparison->shell->style.values.shows_secrets &&
            value_holds_secret(sides[i]->key, sides[i]->value))
            json_add_bool(out, i == 0 ? "before_masked" : "after_masked", true);
        else
            json_add_bytes(out, i == 0 ? "before" : "after", sides[i]->value);
    }
    json_close(out, '}');
}

static struct error *show(struct comparison *comparison, const struct record *before,
                          const struct record *after)
{
    struct buf text = {0};
    if (comparison->is_json) {
        write_json(comparison, before, after, &text);
    } else if (comparison->keys_only && before != NULL && after != NULL) {
        buf_append_string(&text, "~ ");
        value_format_line(after->key, &text);
        buf_append_byte(&text, '\n');
    } else {
        difference_key(&text, after != NULL ? after->key : before->key,
                       before != NULL ? &before->value : NULL, after != NULL ? &after->value : NULL,
                       &comparison->shell->style.values);
    }
    struct error *error = shell_print_checked(comparison->shell, buf_bytes(&text));
    buf_deinit(&text);
    return error;
}

/* Walks both sorted sets of keys in step, as in a merge, and prints and counts their differences. */
static struct error *compare(struct comparison *comparison, struct key_reader *const sides[2])
{
    struct record before, after;
    TRY(key_reader_next(sides[0], &before));
    TRY(key_reader_next(sides[1], &after));

    while (before.key.data != NULL || after.key.data != NULL) {
        if (comparison->shell->interrupted) return error_new(ERROR_CANCELED, "context canceled");
        int order = before.key.data == NULL ? 1
                    : after.key.data == NULL
                        ? -1
                        : bytes_compare(bytes_skip(before.key, comparison->prefixes[0].size),
                                        bytes_skip(after.key, comparison->prefixes[1].size));
        if (order < 0) {
            TRY(show(comparison, &before, NULL));
            comparison->removed++;
        } else if (order > 0) {
            TRY(show(comparison, NULL, &after));
            comparison->added++;
        } else if (!bytes_equal(before.value, after.value)) {
            TRY(show(comparison, &before, &after));
            comparison->changed++;
        }
        if (order <= 0) TRY(key_reader_next(sides[0], &before));
        if (order >= 0) TRY(key_reader_next(sides[1], &after));
    }
    return NULL;
}

static const char *file_of(struct shell *shell, const struct invocation *line, const char *flag)
{
    const char *path = flag_string(&line->flags, flag);
    return path[0] != 0 ? shell_input_path(shell, path) : NULL;
}

/* Opens the client for --to-endpoints. *client stays NULL without that flag. */
static int open_second_cluster(struct shell *shell, const struct invocation *line,
                               struct blocking_client **client)
{
    const char *endpoints = flag_string(&line->flags, "to-endpoints");
    if (endpoints[0] == 0) return SHELL_OK;
    struct client_options options = shell->options;
    const char **list = arena_alloc(shell->arena, (strlen(endpoints) + 1) * sizeof(*list));
    options.endpoints = list;
    options.endpoint_count = 0;
    for (struct bytes rest = bytes_from_string(endpoints); rest.size > 0;)
        list[options.endpoint_count++] = arena_string(shell->arena, bytes_split(&rest, ','));
    return shell_dial(shell, &options, client);
}

/* One side of the comparison, if it is a snapshot, a data directory or an archive. */
struct stored_side {
    struct source *source;
    struct blocking_client *client;
    struct found_archive archive; /* of the cluster, if that has compacted the side's time */
};

/* If origin->file is a snapshot, a data directory or an archive, replaces it by a client that serves its keys. */
static struct error *open_stored(struct shell *shell, struct key_reader_origin *origin,
                                 struct stored_side *side)
{
    struct client_options options;
    struct client_error *no_login = NULL;
    int64_t oldest, newest, wanted = origin->revision;
    if (origin->file == NULL || !opener_accepts(origin->file)) return NULL;
    TRY(shell_open_stored(shell, origin->file, &side->source, &options));
    source_revisions(side->source, &oldest, &newest);
    if (wanted != 0 && (wanted < oldest || wanted > newest))
        return error_new(ERROR_INVALID, "%s has revisions %lld to %lld: %lld %s", origin->file,
                         (long long)oldest, (long long)newest, (long long)wanted,
                         wanted < oldest ? "has been compacted" : "is a future revision");
    TRY(blocking_new(&options, &side->client, &no_login));
    origin->file = NULL;
    origin->bulk = (struct bulk_client){.client = side->client, .timeout = HOUR};
    return NULL;
}

static const struct time_flags side_flags[2] = {{"at", .revision = "rev"}, {"to-at", .revision = "to-rev"}};

static struct error *find_revision(struct shell *shell, const struct invocation *line,
                                   struct time_flags flags, struct key_reader_origin *origin,
                                   struct found_archive *archive)
{
    const struct times_source source = {origin->bulk.client, origin->bulk.timeout};
    if (flag_string(&line->flags, flags.time)[0] == 0) return NULL;
    if (origin->file != NULL)
        return error_new(ERROR_INVALID, "%s is an export, which has no timestamps", origin->file);

    flags.keys = time_keys_of_prefix(origin->prefix, shell->arena);
    TRY(time_flag_find_past(shell, line, source, flags, &origin->revision, archive));
    if (archive->client != NULL)
        origin->bulk = (struct bulk_client){.client = archive->client, .timeout = HOUR};
    return NULL;
}

/* Opens both sides and compares them. */
static struct error *compare_origins(struct comparison *comparison, const struct invocation *line,
                                     struct key_reader_origin origins[2])
{
    struct stored_side stored[2] = {{0}, {0}};
    struct key_reader *sides[2] = {NULL, NULL};
    struct error *error = NULL;
    for (size_t i = 0; i < 2 && error == NULL; i++) {
        comparison->shell->wal_directory = comparison->wal_directories[i];
        error = open_stored(comparison->shell, &origins[i], &stored[i]);
        if (error == NULL)
            error = find_revision(comparison->shell, line, side_flags[i], &origins[i], &stored[i].archive);
        if (error == NULL) error = key_reader_open(&origins[i], &sides[i]);
    }
    if (error == NULL) error = compare(comparison, sides);
    for (size_t i = 0; i < 2; i++) {
        key_reader_close(sides[i]);
        blocking_free(stored[i].client);
        source_close(stored[i].source);
        found_archive_close(&stored[i].archive);
    }
    return error;
}

static int finish(struct comparison *comparison, struct error *error)
{
    struct shell *shell = comparison->shell;
    if (error != NULL && error->system != EPIPE) return shell_fail_error(shell, EXIT_TROUBLE, error);
    if (error != NULL) {
        error_free(error);
        return EXIT_TROUBLE;
    }
    uint64_t all = comparison->removed + comparison->added + comparison->changed;
    if (comparison->is_json)
        shell_print(shell, "%s],\"added\":%llu,\"removed\":%llu,\"changed\":%llu}\n",
                    all == 0 ? JSON_START : "", (unsigned long long)comparison->added,
                    (unsigned long long)comparison->removed, (unsigned long long)comparison->changed);
    shell_note(shell,
               all == 0 ? "no difference" : "%llu only in the first, %llu only in the second, %llu changed",
               (unsigned long long)comparison->removed, (unsigned long long)comparison->added,
               (unsigned long long)comparison->changed);
    shell->has_reported = true;
    return all == 0 ? SHELL_OK : EXIT_DIFFERENT;
}

/* --from normally replaces the cluster on both sides of the diff. If no other flag or argument makes the
 * sides differ, treat it as --from-file instead, so that the file is compared with the cluster. */
static void use_from_as_first(const struct invocation *line)
{
    static const char *const sides[] = {"rev",       "at",      "to-rev",      "to-at",
                                        "from-file", "to-file", "to-endpoints"};
    struct flag_value *from = flag_find(&line->flags, "from");
    if (!from->changed || line->words.count > 1) return;
    for (size_t i = 0; i < ARRAY_COUNT(sides); i++)
        if (flag_changed(&line->flags, sides[i])) return;
    flag_find(&line->flags, "from-file")->string = from->string;
    from->string = "";
    from->changed = false;
}

static int run_diff(struct shell *shell, const struct invocation *line)
{
    if (line->words.count == 0 || line->words.count > 2)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "diff takes two prefixes, or one and a flag that says what to compare it with");

    use_from_as_first(line);
    struct comparison comparison = {.shell = shell, .keys_only = flag_bool(&line->flags, "keys-only")};
    comparison.is_json = strcmp(flag_string(&line->flags, "write-out"), "json") == 0;
    comparison.prefixes[0] = line->words.items[0];
    comparison.prefixes[1] = line->words.items[line->words.count - 1];
    struct key_reader_origin origins[2] = {
        {.prefix = comparison.prefixes[0], .file = file_of(shell, line, "from-file")},
        {.prefix = comparison.prefixes[1], .file = file_of(shell, line, "to-file")},
    };

    for (size_t i = 0; i < 2; i++) {
        origins[i].accepts_incomplete = flag_bool(&line->flags, "force");
        if (!record_encoding_parse(flag_string(&line->flags, "encoding"), &origins[i].encoding))
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--encoding must be base64 or text");
    }

    struct blocking_client *other = NULL;
    int status = time_flag_read(shell, line, "at", "rev", &(int64_t){0}, &origins[0].revision);
    if (status == SHELL_OK)
        status = time_flag_read(shell, line, "to-at", "to-rev", &(int64_t){0}, &origins[1].revision);
    /* Two files can be compared without a cluster. */
    if (status == SHELL_OK && (origins[0].file == NULL || origins[1].file == NULL))
        status = shell_open(shell, line);
    if (status == SHELL_OK) status = value_options_prepare(shell, &line->flags);
    if (status == SHELL_OK) status = open_second_cluster(shell, line, &other);
    if (status != SHELL_OK) return status;

    if (shell->source != NULL && origins[0].file == NULL && origins[1].file == NULL && other == NULL)
        shell_hint(
            shell,
            "both sides are read from the file; to compare it with a cluster, name it with --from-file");

    bool is_first_stored = origins[0].file != NULL || shell->source != NULL;
    comparison.wal_directories[0] = flag_string(&line->flags, "wal-dir");
    comparison.wal_directories[1] =
        flag_string(&line->flags,
                    is_first_stored || flag_changed(&line->flags, "to-wal-dir") ? "to-wal-dir" : "wal-dir");
    origins[0].bulk = origins[1].bulk = (struct bulk_client){shell->client, shell->command_timeout, shell};
    if (other != NULL) origins[1].bulk.client = other;
    struct error *error = compare_origins(&comparison, line, origins);
    blocking_free(other);
    return finish(&comparison, error);
}

const struct command command_diff = {
    .name = "diff",
    .topic = TOPIC_PAST,
    .usage = "[options] <prefix> [prefix]",
    .summary = "Compares keys with the past, a backup or other keys",
    .examples = "# What has changed in the last hour\n"
                "diff --prefix /app/ --at 1h\n"
                "diff --prefix /app/ --from backup.db\n"
                "diff --prefix /app/ /staging/app/",
    .description = "Compares two prefixes, or one prefix at two revisions or times (--rev, --to-rev, --at, "
                   "--to-at), in two clusters (--to-endpoints), or with a snapshot, a directory or an export "
                   "(--from or --from-file, --to-file). Lines start with - for keys only in the first, + for "
                   "keys only in the second, ~ for changed values. Exit status: 0 no difference, 1 "
                   "differences, 2 error. With -w json: {\"differences\":[{\"change\", \"key\", \"before\", "
                   "\"after\"}], \"added\", \"removed\", \"changed\"}.",
    .flags = diff_flags,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_diff,
    .takes = {WORD_KEY, WORD_KEY},
    .properties = COMMAND_ONLY_READS | COMMAND_TAKES_LONG,
};
