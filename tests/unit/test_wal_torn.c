/* Torn writes and damage, drawn at random: a torn write never keeps the log from opening, and damage is never
 * taken for one. `test_wal_torn SEEDS` tries more of them. */
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/rng.h"
#include "tests/unit/wal_fixture.h"
#include "wal/wal_record.h"

#include <inttypes.h>

enum { ENTRIES_MAX = 6, SEGMENT = 256 << 10, TRIES = 12, LARGE = 1400000 };

static uint64_t seeds = 300;

/* A log whose first entries were synced, and whose other entries were written at once. */
struct scene {
    struct fs_sim *sim;
    struct wal_options options;
    struct buf data[ENTRIES_MAX];
    uint64_t ends[ENTRIES_MAX]; /* of each entry's record */
    size_t count, synced;
    struct buf file;
};

/* Two records as a log has them. A value may hold anything, even a log. */
static void append_records(struct buf *data)
{
    uint32_t chain = 0;
    wal_record_append(data, WAL_STATE, BYTES_LITERAL("\x08\x01"), &chain);
    wal_record_append(data, WAL_STATE, BYTES_LITERAL("\x08\x02"), &chain);
}

/* Runs of noise, of zeros and of records, in all sizes. */
static void draw_data(struct rng *rng, struct buf *data)
{
    for (uint64_t runs = 1 + rng_below(rng, 4); runs > 0; runs--) {
        uint64_t kind = rng_below(rng, 5), size = 1 + rng_below(rng, UINT64_C(4) << rng_below(rng, 12));
        for (uint64_t i = 0; kind < 4 && i < size; i++)
            buf_append_byte(data, kind < 2 ? 0 : (uint8_t)rng_next(rng));
        for (int shift = 0; kind == 4 && shift < 8; shift++) {
            append_records(data);
            buf_append_byte(data, 1);
        }
    }
}

static void write_log(struct scene *scene, uint64_t segment_size)
{
    struct wal *wal = NULL;
    scene->sim = new_disk(1);
    scene->options = options_of(scene->sim, segment_size);
    must(wal_create(&scene->options, directory, BYTES_LITERAL("metadata"), &wal));
    for (size_t i = 0; i < scene->count; i++) {
        save(wal, (struct raft_hard_state){0}, 1, i + 1, buf_bytes(&scene->data[i]));
        scene->ends[i] = wal_offset(wal);
    }
    must(wal_close(wal));
    must(fs_read_file(scene->options.fs, first_segment, segment_size, &scene->file));
}

static void draw_scene(struct rng *rng, struct scene *scene)
{
    *scene = (struct scene){.count = 2 + (size_t)rng_below(rng, ENTRIES_MAX - 1)};
    scene->synced = 1 + (size_t)rng_below(rng, scene->count - 1);
    for (size_t i = 0; i < scene->count; i++) draw_data(rng, &scene->data[i]);
    write_log(scene, SEGMENT);
    scene->file.size = (size_t)scene->ends[scene->count - 1] + WAL_SECTOR; /* only zeros follow */
}

static void scene_deinit(struct scene *scene)
{
    for (size_t i = 0; i < scene->count; i++) buf_deinit(&scene->data[i]);
    buf_deinit(&scene->file);
    fs_sim_free(scene->sim);
}

/* Recovers a segment with this content. *found is the number of entries, which must all be right. */
static struct error *recover(struct scene *scene, struct bytes file, size_t *found)
{
    struct wal *wal = NULL;
    struct wal_content content = {0};
    must(fs_remove_tree(scene->options.fs, directory));
    must(fs_make_directory(scene->options.fs, directory));
    put_segment(scene->options.fs, strrchr(first_segment, '/') + 1, file);
    TRY(wal_recover(&scene->options, directory, 0, 0, &wal, &content));
    *found = content.entries.count;
    for (size_t i = 0; i < *found; i++)
        assert_true(bytes_equal(blob_bytes(content.entries.items[i].data), buf_bytes(&scene->data[i])));
    wal_content_deinit(&content);
    return wal_close(wal);
}

/* Whatever is missing from the segment now must be in its copy, also after a power failure. */
static void must_have_copy(struct scene *scene, struct bytes file, size_t found)
{
    struct buf copy = {0};
    size_t at = (size_t)scene->ends[found - 1];
    while (at < file.size && file.data[at] == 0) at++;
    if (at == file.size) return;
    char *path = mem_printf("%s.broken", first_segment);
    fs_sim_crash(scene->sim, FS_SIM_LOSE_ALL);
    must(fs_read_file(scene->options.fs, path, file.size, &copy));
    assert_true(bytes_equal(buf_bytes(&copy), file));
    buf_deinit(&copy);
    free(path);
}

/* Loses some sectors of the last write, and sometimes the end of the file. */
static void tear(struct rng *rng, const struct scene *scene, struct buf *file)
{
    size_t begin = (size_t)scene->ends[scene->synced - 1];
    uint64_t one_in = UINT64_C(2) << rng_below(rng, 5);
    for (size_t at = begin, end; at < file->size; at = end) {
        end = (at / WAL_SECTOR + 1) * WAL_SECTOR;
        if (end > file->size) end = file->size;
        if (rng_chance(rng, 1, one_in)) memset(file->data + at, 0, end - at);
    }
    if (rng_chance(rng, 1, 4)) file->size = begin + (size_t)rng_below(rng, file->size - begin);
}

static void any_torn_write_is_copied_and_removed(void **state)
{
    (void)state;
    struct buf file = {0};
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct rng rng;
        struct scene scene;
        rng_init(&rng, seed);
        draw_scene(&rng, &scene);
        for (int i = 0; i < TRIES; i++) {
            size_t found = 0;
            buf_clear(&file);
            buf_append_bytes(&file, buf_bytes(&scene.file));
            tear(&rng, &scene, &file);
            struct error *error = recover(&scene, buf_bytes(&file), &found);
            if (error != NULL) fail_msg("seed %" PRIu64 ": %s", seed, error->text);
            assert_true(found >= scene.synced);
            must_have_copy(&scene, buf_bytes(&file), found);
        }
        scene_deinit(&scene);
    }
    buf_deinit(&file);
}

/* Changes a few bytes in a record's data, or one bit anywhere. None becomes zero, since a sector that has
 * become blank is what a torn write leaves. */
static void damage(struct rng *rng, const struct scene *scene, struct buf *file)
{
    enum { HEADS = 40, TAIL = 13 /* note and padding */ };
    size_t victim = 1 + (size_t)rng_below(rng, scene->count - 1);
    size_t begin = (size_t)scene->ends[victim - 1], size = (size_t)scene->ends[victim] - begin;
    if (size > HEADS + TAIL && rng_chance(rng, 1, 2)) {
        for (uint64_t count = 1 + rng_below(rng, 8); count > 0; count--)
            file->data[begin + HEADS + rng_below(rng, size - HEADS - TAIL)] = (uint8_t)(rng_next(rng) | 1);
        return;
    }
    size_t near = (size_t)rng_below(rng, size < HEADS ? size : HEADS);
    uint8_t *byte = file->data + begin + (rng_chance(rng, 1, 2) ? near : size - 1 - near);
    uint8_t bit = (uint8_t)(1 << rng_below(rng, 8));
    if (*byte != bit) *byte ^= bit;
}

static void no_damage_is_taken_for_a_torn_write(void **state)
{
    (void)state;
    struct buf file = {0};
    uint64_t refused = 0;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct rng rng;
        struct scene scene;
        rng_init(&rng, seed);
        draw_scene(&rng, &scene);
        for (int i = 0; i < TRIES; i++) {
            size_t found = 0;
            buf_clear(&file);
            buf_append_bytes(&file, buf_bytes(&scene.file));
            damage(&rng, &scene, &file);
            struct error *error = recover(&scene, buf_bytes(&file), &found);
            if (error == NULL && found != scene.count) fail_msg("seed %" PRIu64 ": entries are lost", seed);
            if (error != NULL) must_fail(error, ERROR_CORRUPT, first_segment);
            refused += error != NULL;
        }
        scene_deinit(&scene);
    }
    assert_true(refused > seeds * TRIES / 2);
    buf_deinit(&file);
}

/* A large record has so many bits that a lost sector can change its CRC as one wrong bit would. Here it does:
 * all that the sector holds is the CRC of a bit in the sector before it. */
static void a_lost_sector_may_have_the_checksum_of_a_wrong_bit(void **state)
{
    (void)state;
    enum { LOST = 1000 * WAL_SECTOR };
    static const uint8_t wrong[WAL_SECTOR] = {1};
    struct scene scene = {.count = 2};
    size_t found = 0;
    buf_append_byte(&scene.data[0], 1);
    memset(buf_reserve(&scene.data[1], LARGE), 'v', LARGE);
    scene.data[1].size = LARGE;
    write_log(&scene, 2 << 20);
    const uint8_t *value = memmem(scene.file.data, scene.file.size, scene.data[1].data, WAL_SECTOR);
    uint8_t *sector = scene.data[1].data + LOST - (value - scene.file.data);
    uint8_t crc[8];
    le64_put(crc, ~crc32c(~UINT32_C(0), wrong, sizeof(wrong)));
    memset(sector, 0, WAL_SECTOR);
    memcpy(sector, crc, 4);
    fs_sim_free(scene.sim);
    write_log(&scene, 2 << 20);
    memset(scene.file.data + LOST, 0, WAL_SECTOR);
    must(recover(&scene, buf_bytes(&scene.file), &found));
    assert_int_equal(found, 1);
    scene_deinit(&scene);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_torn_write_is_copied_and_removed),
        cmocka_unit_test(no_damage_is_taken_for_a_torn_write),
        cmocka_unit_test(a_lost_sector_may_have_the_checksum_of_a_wrong_bit),
    };
    if (argc > 1) seeds = strtoull(argv[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
