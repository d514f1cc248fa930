#include "member/snapshot_file.h"

#include "backend/backend.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/container.h"
#include "base/crc32c.h"
#include "base/error_combine.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/parallel.h"
#include "bolt/bolt.h"
#include "fs/space.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    SECTOR = 512,
    COPY_CHUNK = 1 << 20,
    VIOLATIONS_SHOWN = 10,
    FIRST_SLOTS = 1024,
};

/* ---- checking ---- */

bool snapshot_file_has_digest(uint64_t size)
{
    return size % SECTOR == SNAPSHOT_DIGEST_SIZE;
}

struct complaints {
    struct buf text;
    unsigned shown;
};

static void complain(void *context, const char *violation)
{
    struct complaints *complaints = context;
    if (complaints->shown++ < VIOLATIONS_SHOWN) buf_printf(&complaints->text, "\n%s", violation);
}

/* `visit` may be NULL; its context is `complaints`. */
static struct error *check(const struct bolt_tx *tx, bolt_visit_checked *visit, struct complaints *complaints)
{
    uint64_t violations = 0;
    struct error *error = bolt_check_and_visit(tx, complain, visit, complaints, &violations);
    if (error == NULL && violations > 0)
        error = error_new(ERROR_CORRUPT, "snapshot file integrity check failed. %" PRIu64 " errors found.%s",
                          violations, buf_string(&complaints->text));
    buf_deinit(&complaints->text);
    return error;
}

static struct error *open_image(struct fs *fs, const char *path, bool is_passing, struct bolt **bolt,
                                struct bolt_tx **tx)
{
    const struct bolt_options options = {.read_only = true, .is_passing = is_passing};
    struct error *error = bolt_open(fs, path, &options, bolt);
    if (error_is(error, ERROR_CORRUPT)) error = error_wrap(error, "invalid database");
    if (error != NULL) return error;
    error = bolt_begin_read(*bolt, tx);
    if (error != NULL) error_free(bolt_close(*bolt));
    return error;
}

static struct error *close_image(struct bolt *bolt, struct bolt_tx *tx, struct error *error)
{
    bolt_end_read(tx);
    return error_first(error, bolt_close(bolt));
}

/* ---- status ---- */

/* A key of the rows read so far. It is a copy, because its page may leave the cache. */
struct seen_key {
    const uint8_t *data; /* NULL: the slot is free */
    uint32_t hash;
    uint32_t size : 31;
    uint32_t is_live : 1;
};

/* A hash table with linear probing. A new key costs one cache miss here, and several in uthash's chains. */
struct seen_keys {
    struct seen_key *slots;
    size_t capacity; /* a power of two */
    size_t count;
};

/* The slot that has the key, or else the free one where it belongs. */
static struct seen_key *slot_of(const struct seen_keys *keys, struct bytes key, uint32_t hash)
{
    for (size_t at = hash;; at++) {
        struct seen_key *slot = &keys->slots[at & (keys->capacity - 1)];
        if (slot->data == NULL) return slot;
        if (slot->hash == hash && bytes_equal(bytes_of(slot->data, slot->size), key)) return slot;
    }
}

static void make_room_for_key(struct seen_keys *keys)
{
    if (keys->count < keys->capacity / 4 * 3) return;
    struct seen_keys larger = {.capacity = MAX(2 * keys->capacity, FIRST_SLOTS), .count = keys->count};
    larger.slots = mem_zalloc(larger.capacity, sizeof(*larger.slots));
    for (size_t i = 0; i < keys->capacity; i++) {
        const struct seen_key *old = &keys->slots[i];
        if (old->data != NULL) *slot_of(&larger, bytes_of(old->data, old->size), old->hash) = *old;
    }
    free(keys->slots);
    *keys = larger;
}

/* Finds the key, or adds it as not live. */
static struct seen_key *see_key(struct seen_keys *keys, struct bytes key, struct arena *arena)
{
    unsigned hash;
    HASH_VALUE(key.data, key.size, hash);
    make_room_for_key(keys);
    struct seen_key *slot = slot_of(keys, key, hash);
    if (slot->data != NULL) return slot;

    *slot = (struct seen_key){.data = (const uint8_t *)arena_string(arena, key),
                              .hash = hash,
                              .size = (uint32_t)key.size & INT32_MAX};
    keys->count++;
    return slot;
}

struct survey {
    struct snapshot_status *status;
    struct arena *arena;
    struct seen_keys keys;
    struct complaints complaints;
    bool is_in_key, is_in_meta; /* the bucket whose rows come next */
    struct error *error;
};

static struct error *survey_row(struct survey *survey, struct bytes row, struct bytes value)
{
    struct mvcc_key_value key_value;
    struct mvcc_revision revision;
    bool deleted;
    if (!mvcc_row_key_parse(row, &revision, &deleted) || !mvcc_key_value_parse(value, &key_value))
        return error_new(ERROR_CORRUPT, "invalid database: a row of bucket key is not a revision of a key");
    survey->status->revision = revision.main;

    struct seen_key *seen = see_key(&survey->keys, key_value.key, survey->arena);
    if (seen->is_live && deleted) survey->status->keys--;
    if (!seen->is_live && !deleted) survey->status->keys++;
    seen->is_live = !deleted;
    return NULL;
}

static void visit_for_survey(void *complaints, unsigned nesting, struct bytes key, struct bytes value)
{
    struct survey *survey = CONTAINER(complaints, struct survey, complaints);
    struct snapshot_status *status = survey->status;
    if (nesting > 1 || survey->error != NULL) return;

    status->hash = crc32c(status->hash, key.data, key.size);
    if (nesting == 0) {
        survey->is_in_key = bytes_equal(key, bytes_from_string(backend_bucket_name(BUCKET_KEY)));
        survey->is_in_meta = bytes_equal(key, bytes_from_string(backend_bucket_name(BUCKET_META)));
        return;
    }

    status->hash = crc32c(status->hash, value.data, value.size);
    if (survey->is_in_key) survey->error = survey_row(survey, key, value);
    bool is_version = survey->is_in_meta && bytes_equal(key, BYTES_LITERAL("storageVersion"));
    if (is_version && value.size < sizeof(status->version)) bytes_copy(status->version, value);
}

static struct error *survey_all(struct survey *survey, const struct bolt_tx *tx)
{
    struct error *error = check(tx, visit_for_survey, &survey->complaints);
    survey->status->size = bolt_size(tx);
    return error_first(error, survey->error);
}

struct error *snapshot_file_status(struct fs *fs, const char *path, struct snapshot_status *status)
{
    struct bolt *bolt;
    struct bolt_tx *tx;
    *status = (struct snapshot_status){0};
    TRY(open_image(fs, path, false, &bolt, &tx));
    struct survey survey = {.status = status, .arena = arena_new()};
    struct error *error = survey_all(&survey, tx);
    free(survey.keys.slots);
    arena_free(survey.arena);
    return close_image(bolt, tx, error);
}

/* ---- copying or only reading ---- */

struct copy {
    struct fs_file *from;
    struct fs_output to; /* its file is NULL if `from` is only read */
    EVP_MD_CTX *digest;  /* NULL: it is not compared */
    uint64_t size;       /* of the pages, without the digest */
    bool has_digest;
    bool is_passing; /* `from` is to leave the page cache */
};

/* One of the two things that are done with a chunk. */
struct chunk_task {
    struct copy *copy;
    struct bytes chunk;
    enum { WRITES, HASHES } kind;
    struct error *error;
};

static void *run_chunk_task(void *argument)
{
    struct chunk_task *task = argument;
    if (task->kind == WRITES)
        task->error = fs_output_write(&task->copy->to, task->chunk.data, task->chunk.size);
    else
        EVP_DigestUpdate(task->copy->digest, task->chunk.data, task->chunk.size);
    return NULL;
}

/* Hashing takes about as long as writing, so another thread does it meanwhile. The files stay with this thread. */
static struct error *pass_chunk_on(struct copy *copy, struct bytes chunk)
{
    struct chunk_task tasks[2];
    size_t count = 0;
    if (copy->to.file != NULL) tasks[count++] = (struct chunk_task){copy, chunk, WRITES, NULL};
    if (copy->digest != NULL) tasks[count++] = (struct chunk_task){copy, chunk, HASHES, NULL};
    parallel_run(run_chunk_task, tasks, sizeof(tasks[0]), count);
    return count > 0 ? tasks[0].error : NULL;
}

static struct error *copy_pages(struct copy *copy)
{
    size_t most = copy->to.file != NULL ? fs_output_portion() : COPY_CHUNK;
    uint8_t *chunk = mem_alloc(most);
    struct error *error = NULL;
    for (uint64_t offset = 0; error == NULL && offset < copy->size;) {
        size_t read = 0;
        error = fs_file_pread(copy->from, chunk, (size_t)MIN(copy->size - offset, most), offset, &read);
        if (error == NULL && read == 0)
            error = error_new(ERROR_IO, "the file was truncated while being read");
        if (error == NULL) error = pass_chunk_on(copy, bytes_of(chunk, read));
        offset += read;
        if (copy->is_passing) fs_file_advise(copy->from, 0, offset, FS_DONT_NEED);
    }
    free(chunk);
    return error == NULL && copy->to.file != NULL ? fs_file_sync(copy->to.file) : error;
}

/* Formats the bytes like Go. */
static void print_bytes(struct buf *out, const uint8_t *bytes)
{
    for (size_t i = 0; i < SNAPSHOT_DIGEST_SIZE; i++) buf_printf(out, "%s%u", i == 0 ? "[" : " ", bytes[i]);
    buf_append_string(out, "]");
}

static struct error *compare_digest(struct copy *copy)
{
    uint8_t computed[EVP_MAX_MD_SIZE], stored[SNAPSHOT_DIGEST_SIZE];
    size_t read = 0;
    TRY(fs_file_pread(copy->from, stored, sizeof(stored), copy->size, &read));
    EVP_DigestFinal_ex(copy->digest, computed, NULL);
    if (read == sizeof(stored) && memcmp(computed, stored, sizeof(stored)) == 0) return NULL;
    struct buf text = {0};
    buf_append_string(&text, "expected sha256 ");
    print_bytes(&text, stored);
    buf_append_string(&text, ", got ");
    print_bytes(&text, computed);
    struct error *error = error_new(ERROR_CORRUPT, "%s", buf_string(&text));
    buf_deinit(&text);
    return error;
}

static struct error *create_copy(struct copy *copy, struct fs *fs, const char *to)
{
    char *directory = fs_parent(to);
    struct error *error = space_require(fs, directory, copy->size, 0);
    free(directory);
    return error != NULL ? error : fs_open(fs, to, FS_WRITE | FS_CREATE | FS_TRUNCATE, &copy->to.file);
}

static struct error *copy_opened(struct copy *copy, struct fs *fs, const char *to, bool skip_digest)
{
    uint64_t size;
    TRY(fs_file_size(copy->from, &size));
    copy->has_digest = snapshot_file_has_digest(size);
    copy->size = size - (copy->has_digest ? SNAPSHOT_DIGEST_SIZE : 0);
    if (!copy->has_digest && !skip_digest)
        return error_new(ERROR_CORRUPT, "snapshot missing hash but --skip-hash-check=false");
    if (to != NULL) TRY(create_copy(copy, fs, to));
    if (!skip_digest) {
        copy->digest = EVP_MD_CTX_new();
        EVP_DigestInit_ex(copy->digest, EVP_sha256(), NULL);
    }
    struct error *error = copy_pages(copy);
    if (error == NULL && !skip_digest) error = compare_digest(copy);
    EVP_MD_CTX_free(copy->digest);
    return error_first(error, copy->to.file == NULL ? NULL : fs_file_close(copy->to.file));
}

static struct error *copy_file(struct fs *fs, const char *from, const char *to, bool skip_digest)
{
    struct copy copy = {0};
    struct error *error = fs_open(fs, from, FS_READ, &copy.from);
    if (error_is(error, ERROR_NOT_FOUND)) {
        error_free(error);
        error = error_new(ERROR_NOT_FOUND, "open %s: no such file or directory", from);
    }
    if (error != NULL) return error;
    error = copy_opened(&copy, fs, to, skip_digest);
    error_free(fs_file_close(copy.from));
    return error;
}

static struct error *check_pages(struct fs *fs, const char *path, bool is_passing)
{
    struct bolt *bolt;
    struct bolt_tx *tx;
    TRY(open_image(fs, path, is_passing, &bolt, &tx));
    return close_image(bolt, tx, check(tx, NULL, &(struct complaints){0}));
}

struct error *snapshot_file_copy(struct fs *fs, const char *from, const char *to, bool skip_digest)
{
    TRY(copy_file(fs, from, to, skip_digest));
    return skip_digest ? check_pages(fs, to, false) : NULL;
}

struct error *snapshot_file_to_database(struct fs *fs, const char *path, bool skip_digest)
{
    struct fs_file *file = NULL;
    uint64_t size = 0;
    TRY(copy_file(fs, path, NULL, skip_digest));
    if (skip_digest) TRY(check_pages(fs, path, false));
    TRY(fs_open(fs, path, FS_WRITE, &file));
    struct error *error = fs_file_size(file, &size);
    if (error == NULL && snapshot_file_has_digest(size))
        error = fs_file_truncate(file, size - SNAPSHOT_DIGEST_SIZE);
    if (error == NULL) error = fs_file_sync(file);
    error_free(fs_file_close(file)); /* it is synced or of no use */
    return error;
}

struct error *snapshot_file_check_digest(struct fs *fs, const char *path)
{
    return copy_file(fs, path, NULL, false);
}

struct error *snapshot_file_verify(struct fs *fs, const char *path, bool skip_digest)
{
    TRY(copy_file(fs, path, NULL, skip_digest));
    return check_pages(fs, path, false);
}

struct error *snapshot_file_verify_uncached(struct fs *fs, const char *path)
{
    struct copy copy = {.is_passing = true};
    TRY(fs_open(fs, path, FS_READ, &copy.from));
    struct error *error = copy_opened(&copy, fs, NULL, false);
    if (error == NULL) error = check_pages(fs, path, true);
    fs_file_advise(copy.from, 0, INT64_MAX, FS_DONT_NEED); /* the branch pages */
    error_free(fs_file_close(copy.from));
    return error;
}

/* ---- saving ---- */

struct save {
    struct fs_output file;
    EVP_MD_CTX *pages, *whole; /* digests of the pages, and of the whole file including the first digest */
    uint8_t *chunk;
};

static struct error *save_all(struct save *save, const struct snapshot_source *source,
                              uint8_t digest[SNAPSHOT_DIGEST_SIZE])
{
    while (save->file.offset < source->size) {
        uint64_t left = source->size - save->file.offset;
        size_t size = left < COPY_CHUNK ? (size_t)left : COPY_CHUNK;
        if (!source->goes_on(source->context)) return error_new(ERROR_CANCELED, "it was canceled");
        TRY(source->read(source->context, save->file.offset, save->chunk, size));
        TRY(fs_output_write(&save->file, save->chunk, size));
        EVP_DigestUpdate(save->pages, save->chunk, size);
    }
    EVP_MD_CTX_copy_ex(save->whole, save->pages);
    EVP_DigestFinal_ex(save->pages, digest, NULL);
    TRY(fs_output_write(&save->file, digest, SNAPSHOT_DIGEST_SIZE));
    EVP_DigestUpdate(save->whole, digest, SNAPSHOT_DIGEST_SIZE);
    EVP_DigestFinal_ex(save->whole, digest, NULL);
    return fs_file_sync(save->file.file);
}

struct error *snapshot_file_save(struct fs_file *file, const struct snapshot_source *source,
                                 uint8_t digest[SNAPSHOT_DIGEST_SIZE])
{
    struct save save = {.file = {.file = file, .is_uncached = true},
                        .pages = EVP_MD_CTX_new(),
                        .whole = EVP_MD_CTX_new(),
                        .chunk = mem_alloc(COPY_CHUNK)};
    EVP_DigestInit_ex(save.pages, EVP_sha256(), NULL);
    struct error *error = save_all(&save, source, digest);
    EVP_MD_CTX_free(save.pages);
    EVP_MD_CTX_free(save.whole);
    free(save.chunk);
    return error;
}

static struct error *read_image(void *tx, uint64_t offset, void *data, size_t size)
{
    size_t read;
    return bolt_image_read(tx, offset, data, size, &read);
}

static bool always_go_on(void *context)
{
    (void)context;
    return true;
}

static struct error *save_image(struct bolt_tx *tx, struct fs_file *file)
{
    const struct snapshot_source source = {bolt_size(tx), read_image, always_go_on, tx};
    uint8_t digest[SNAPSHOT_DIGEST_SIZE];
    return snapshot_file_save(file, &source, digest);
}

struct error *snapshot_file_save_database(struct fs *fs, const char *database, struct fs_file *file)
{
    struct bolt *bolt;
    struct bolt_tx *tx;
    TRY(open_image(fs, database, false, &bolt, &tx));
    return close_image(bolt, tx, save_image(tx, file));
}

/* Writes the image over the file that it comes from. Each part is read before it is written, and the pages in use stay
 * the same. */
static struct error *overwrite_with_image(struct fs *fs, const char *path, struct bolt_tx *tx)
{
    struct fs_file *file;
    TRY(fs_open(fs, path, FS_WRITE, &file));
    struct error *error = fs_file_truncate(file, bolt_size(tx));
    if (error == NULL) error = save_image(tx, file);
    return error_first(error, fs_file_close(file));
}

struct error *snapshot_file_clear_free_pages(struct fs *fs, const char *path)
{
    struct bolt *bolt;
    struct bolt_tx *tx;
    uint32_t sum;
    struct error *error = open_image(fs, path, false, &bolt, &tx);
    if (error != NULL) return error_ignore(ERROR_CORRUPT, error);

    bool is_from_etcd = !bolt_rows_checksum(tx, &sum);
    bool must_clear =
        is_from_etcd && call_succeeds(copy_file(fs, path, NULL, false)) && call_succeeds(bolt_verify(bolt));
    return close_image(bolt, tx, must_clear ? overwrite_with_image(fs, path, tx) : NULL);
}
