/* Reproduces Go's sort, which is Orson Peters' pattern-defeating quicksort (arXiv:2106.05123). For a sorted
 * list with one item appended, that acts like a stable insertion sort unless the list has 13 to 49 items. So
 * only its steps for such short lists are implemented here. */
#include "auth/permission_order.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

enum { INSERTION_MAX = 12, QUICKSORT_MAX = 49, OLD_GO_STABLE_MAX = 6 };

typedef struct auth_permission item;

struct sorting {
    const item *begin;
    bool has_shuffled;
};

static int compare(const item *one, const item *other)
{
    return bytes_compare(one->key, other->key);
}

static void swap(item *one, item *other)
{
    item kept = *one;
    *one = *other;
    *other = kept;
}

static void sort_stably(item *items, size_t count)
{
    for (item *next = items; next < items + count; next++)
        for (item *at = next; at > items && compare(at, at - 1) < 0; at--) swap(at, at - 1);
}

static bool is_sorted(const item *items, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (compare(&items[i], &items[i - 1]) < 0) return false;
    return true;
}

/* The median of the items at the three quartiles. Of equal ones, the earlier counts as less. */
static item *choose_pivot(item *items, size_t count)
{
    item *low = items + count / 4, *middle = low + count / 4, *high = middle + count / 4;
    bool is_reversed = compare(middle, low) < 0;
    item *lesser = is_reversed ? middle : low, *greater = is_reversed ? low : middle;
    if (compare(high, greater) >= 0) return greater;
    return compare(high, lesser) < 0 ? lesser : high;
}

/* Exchanges three items in the middle with ones that a xorshift generator picks. */
static void shuffle(item *items, size_t count)
{
    uint64_t random = count, mask = UINT64_MAX >> __builtin_clzll(count);
    for (size_t i = 0; i < 3; i++) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        swap(&items[count / 4 * 2 - 1 + i], &items[(random & mask) % count]);
    }
}

/* Hoare's partition around items[0]. Returns the size of the front part, which includes that pivot. */
static size_t partition(item *items, size_t count, bool equals_go_first, bool *has_swapped)
{
    int bound = equals_go_first ? 1 : 0;
    size_t front = 1, back = count;
    while (front < back) {
        if (compare(&items[front], items) < bound) {
            front++;
        } else if (compare(&items[--back], items) < bound) {
            swap(&items[front++], &items[back]);
            *has_swapped = true;
        }
    }
    return front;
}

/* Recurses into the smaller part, and loops for the larger. */
static void quicksort(struct sorting *sorting, item *items, size_t count)
{
    bool was_lopsided = false, has_swapped = false;
    while (count > INSERTION_MAX) {
        if (!was_lopsided && !has_swapped && is_sorted(items, count)) return;
        if (was_lopsided) shuffle(items, count);
        sorting->has_shuffled |= was_lopsided;
        swap(items, choose_pivot(items, count));

        /* If the pivot equals the item before this part, it is the least, and its equals need no more sorting. */
        if (items > sorting->begin && compare(items - 1, items) == 0) {
            size_t equals = partition(items, count, true, &(bool){false});
            items += equals;
            count -= equals;
            continue;
        }

        has_swapped = false;
        size_t less = partition(items, count, false, &has_swapped) - 1, rest = count - less;
        item *pivot = &items[less];
        swap(items, pivot);
        was_lopsided = less < count / 8 || rest < count / 8;
        if (less < rest) {
            quicksort(sorting, items, less);
            items = pivot + 1;
            count = rest - 1;
        } else {
            quicksort(sorting, pivot + 1, rest - 1);
            count = less;
        }
    }
    sort_stably(items, count);
}

bool permission_order_is_stable(size_t count)
{
    return count <= INSERTION_MAX || count > QUICKSORT_MAX;
}

void permission_order_sort(struct auth_permission *permissions, size_t count)
{
    assert(!permission_order_is_stable(count));
    quicksort(&(struct sorting){.begin = permissions}, permissions, count);
}

static bool grant_the_same(const item *one, const item *other)
{
    return one->type == other->type && bytes_equal(one->range_end, other->range_end);
}

struct permission_order_doubts permission_order_doubts(const struct auth_role *role,
                                                       const struct auth_permission *added)
{
    if (auth_replaced_permission(role, added) != NULL) return (struct permission_order_doubts){0};
    size_t count = role->permission_count + 1;
    item *stable = mem_zalloc(2 * count, sizeof(*stable)), *unstable = stable + count;
    for (size_t i = 0; i < count; i++)
        stable[i] = unstable[i] = i + 1 < count ? role->permissions[i] : *added;
    struct sorting sorting = {.begin = unstable};
    sort_stably(stable, count);
    if (count <= QUICKSORT_MAX) quicksort(&sorting, unstable, count);

    bool differs = false, has_ties = false;
    for (size_t i = 1; i < count; i++) {
        differs |= count <= QUICKSORT_MAX && !grant_the_same(&stable[i], &unstable[i]);
        has_ties |= compare(&stable[i], &stable[i - 1]) == 0 && !grant_the_same(&stable[i], &stable[i - 1]);
    }
    free(stable);
    return (struct permission_order_doubts){.stable = differs,
                                            .old_go = has_ties && count > OLD_GO_STABLE_MAX,
                                            .any_go = has_ties && sorting.has_shuffled};
}
