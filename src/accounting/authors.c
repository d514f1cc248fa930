#include "accounting/authors.h"

#include "api/message.h"
#include "base/crc32c.h"
#include "base/memory.h"

#include <stdlib.h>

enum { USER_CACHE_SIZE = 256, ANSWERS_MAX = 4096 };

struct run {
    int64_t first, last;
    struct caller *caller;
};

struct authors {
    uint64_t count;                        /* the number of runs ever added */
    struct caller *users[USER_CACHE_SIZE]; /* a cache of recent users, indexed by the hash of the name */
    struct run runs[AUTHORS_MAX];
};

struct authors *authors_new(void)
{
    return mem_zalloc(1, sizeof(struct authors));
}

void authors_free(struct authors *authors)
{
    if (authors == NULL) return;
    for (size_t i = 0; i < USER_CACHE_SIZE; i++) caller_unref(authors->users[i]);
    for (size_t i = 0; i < AUTHORS_MAX; i++) caller_unref(authors->runs[i].caller);
    free(authors);
}

void authors_add(struct authors *authors, int64_t revision, struct caller *caller)
{
    struct run *run = &authors->runs[(authors->count - 1) % AUTHORS_MAX];
    if (authors->count > 0 && run->caller == caller && run->last + 1 == revision) {
        run->last = revision;
        return;
    }
    run = &authors->runs[authors->count++ % AUTHORS_MAX];
    caller_unref(run->caller);
    *run = (struct run){.first = revision, .last = revision, .caller = caller_ref(caller)};
}

void authors_add_user(struct authors *authors, int64_t revision, struct bytes user)
{
    if (user.size == 0) return;
    user = caller_truncate_name(user);
    struct caller **known = &authors->users[crc32c(0, user.data, user.size) % USER_CACHE_SIZE];
    if (*known == NULL || !bytes_equal((*known)->names.user, user)) {
        caller_unref(*known);
        *known = caller_new(&(struct caller_names){.user = user});
    }
    authors_add(authors, revision, *known);
}

static const struct run *find(const struct authors *authors, int64_t revision)
{
    uint64_t from = authors->count > AUTHORS_MAX ? authors->count - AUTHORS_MAX : 0, to = authors->count;
    while (from < to) {
        uint64_t middle = from + (to - from) / 2;
        const struct run *run = &authors->runs[middle % AUTHORS_MAX];
        if (revision < run->first)
            to = middle;
        else if (revision > run->last)
            from = middle + 1;
        else
            return run;
    }
    return NULL;
}

void authors_list(const struct authors *authors, const Cetcdpb__AuthorsRequest *request, struct arena *arena,
                  Cetcdpb__AuthorsResponse *response)
{
    size_t count = request->n_revisions < ANSWERS_MAX ? request->n_revisions : ANSWERS_MAX;
    response->authors = arena_alloc(arena, count * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        const struct run *run = find(authors, request->revisions[i]);
        if (run == NULL) continue;
        Cetcdpb__Author *author = (void *)message_new(&cetcdpb__author__descriptor, arena);
        author->revision = request->revisions[i];
        author->lease_expired = run->caller == NULL;
        if (run->caller != NULL) author->caller = caller_to_message(run->caller, arena);
        response->authors[response->n_authors++] = author;
    }
}
