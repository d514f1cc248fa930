/* Measures how long the tools take to play back the flight recorders of three busy members: a week, with a stall each hour. */
#include "tests/unit/flight_fixture.h"
#include "tools/playback/playback.h"

#include <stdio.h>
#include <time.h>

static bool count(void *refreshes, const struct model *model, int64_t step)
{
    (void)model, (void)step;
    ++*(size_t *)refreshes;
    return true;
}

static double seconds_since(clock_t begun)
{
    return (double)(clock() - begun) / CLOCKS_PER_SEC;
}

static void measure(struct made_member *members, const char *name, int64_t length)
{
    const struct span span = {members->entry.wall - length, members->entry.wall};
    struct recorder_data *recorders = recorder_data_new();
    struct buf file = {0};
    size_t refreshes = 0;
    for (size_t i = 0; i < MADE_MEMBERS; i++) made_read(&members[i], span.begin, &file);

    clock_t begun = clock();
    error_free(recorder_data_add_file(recorders, name, buf_bytes(&file)));
    playback_run(recorders, span, NULL, count, &refreshes);
    printf("%s: %.1f MB, judged %zu times in %.2f s of CPU", name, (double)file.size / 1e6, refreshes,
           seconds_since(begun));

    begun = clock();
    model_free(playback_at(recorders, span.end - length / 2, length > HOUR ? MINUTE : SECOND, NULL));
    printf("; going to its middle takes %.3f s\n", seconds_since(begun));
    recorder_data_free(recorders);
    buf_deinit(&file);
}

int main(void)
{
    struct made_member members[MADE_MEMBERS];
    for (struct made_member *made = members; made < members + MADE_MEMBERS; made++) {
        made_init(made, (uint64_t)(made - members) + 1);
        for (int hours_left = 7 * 24; hours_left > 0; hours_left--) {
            uint32_t step = hours_left > 1 ? 60 : 1;
            made_run(made, 59 * 60 / step, step);
            if (made == members) made_stall(made);
            made_run(made, made == members ? 52 : 60, 1);
        }
    }

    measure(members, "the last hour", HOUR);
    measure(members, "the week", 7 * DAY);
    for (size_t i = 0; i < MADE_MEMBERS; i++) made_deinit(&members[i]);
    return 0;
}
