#include "tui/app/place.h"

#include "tui/app/view.h"

#include <inttypes.h>

struct place place_copy(struct place place, struct arena *arena)
{
    place.scope = arena_copy(arena, place.scope);
    place.id = arena_copy(arena, place.id);
    place.memo = arena_copy(arena, place.memo);
    return place;
}

struct place place_of_key(struct bytes key)
{
    return (struct place){&view_keys, .id = key};
}

struct place place_of_prefix(struct bytes prefix)
{
    return (struct place){&view_keys, .scope = prefix};
}

struct place place_of_lease(int64_t id, struct arena *arena)
{
    return place_in(&view_leases, arena_printf(arena, "%016" PRIx64, (uint64_t)id));
}

struct place place_of_member(uint64_t serial, struct arena *arena)
{
    return (struct place){&view_member, .scope = bytes_from_string(arena_printf(arena, "%" PRIu64, serial))};
}

struct place place_of_finding(const struct model_finding *finding, struct arena *arena)
{
    return place_in(&view_triage, arena_printf(arena, "%s %" PRIu64 " %" PRIu64, finding->id, finding->member,
                                               finding->subject));
}

struct place place_of_client(const char *id)
{
    return (struct place){&view_client, .scope = bytes_from_string(id)};
}

struct place place_in(const struct view_type *list, const char *id)
{
    return (struct place){list, .id = bytes_from_string(id)};
}
