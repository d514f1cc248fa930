/* Looks for a deleted key when the keys view has none to show: a search for a name has found nothing, or a link has led
 * to a key that is gone. */
#include "client/times.h"
#include "tools/triage/units.h"
#include "tui/views/keys_internal.h"

struct sought {
    struct bytes path;
    const char *filter; /* "": the key `path` itself; NULL: nothing is sought */
};

static struct sought sought_by(const struct keys_view *keys)
{
    const struct sought nothing = {.filter = NULL};
    struct app *app = keys->view.app;
    if (keys_shows_past(keys) || !app_accepts_commands(app)) return nothing;
    if (keys->wanted.is_missing && keys->detail.state == KEY_DETAIL_GONE)
        return (struct sought){buf_bytes(&keys->detail.key), ""};

    const struct keyspace *keyspace = keys->keyspace;
    struct bytes root = key_node_path(keyspace_root(keyspace));
    bool searches_names = keyspace_filter(keyspace)[0] != 0 && !keyspace_searches_values(keyspace);
    if (!searches_names || !keys_is_empty(keys)) return nothing;
    if (access_to_prefix(&app_present(app)->access, root) != ACCESS_TO_ALL) return nothing;
    return (struct sought){root, keyspace_filter(keyspace)};
}

static bool is_searching(const struct keys_view *keys)
{
    const struct sought sought = sought_by(keys);
    return sought.filter != NULL && last_deletion_is_about(&keys->deleted, sought.path, sought.filter);
}

bool keys_may_search_deleted(const struct keys_view *keys)
{
    return sought_by(keys).filter != NULL && !is_searching(keys);
}

bool keys_has_found_deleted(const struct keys_view *keys)
{
    return keys->deleted.revision != 0 && is_searching(keys);
}

void keys_search_deleted(struct keys_view *keys)
{
    const struct sought sought = sought_by(keys);
    last_deletion_search(&keys->deleted, app_feeds(keys->view.app), sought.path, sought.filter);
}

void keys_follow_deleted(struct keys_view *keys)
{
    const struct app *app = keys->view.app;
    if (!is_searching(keys)) last_deletion_clear(&keys->deleted);
    if (!keys_may_search_deleted(keys)) return;

    /* The original etcd holds up writes while it reads its history, so there the user must ask. */
    bool is_harmless = !view_lacks_our_server(app_present(app));
    bool is_listed = keyspace_completeness(keys->keyspace, 0, 0).state != COMPLETENESS_READING;
    if (is_harmless && is_listed && app_may_ask(app, &keys->view)) keys_search_deleted(keys);
}

const char *keys_deleted_text(const struct keys_view *keys)
{
    const struct last_deletion *last = &keys->deleted;
    struct app *app = keys->view.app;
    if (keys_may_search_deleted(keys)) return "Enter looks among the deleted keys.";
    if (!is_searching(keys)) return "";
    if (watch_feed_has_failed(&last->feed))
        return app_format(app, "The deleted keys cannot be read: %s.", last->feed.why);
    if (last->revision == 0)
        return "Searching the deletions since the last compaction. A match appears here, usually within "
               "seconds.";

    const struct moment_text time = times_period_text(last->made, app_present(app)->wall);
    return app_format(app, "%s was deleted at rev %s%s%s. Enter shows its last value; b restores it.%s",
                      value_line_text(buf_bytes(&last->key), app_scratch(app)),
                      units_grouped(last->revision).text, time.text[0] != 0 ? ", " : "", time.text,
                      last->has_others ? " Other deleted keys match, too; type more of the name." : "");
}
