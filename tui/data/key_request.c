#include "tui/data/key_request.h"

#include "api/keys.h"

void key_request_prefix_end(struct bytes prefix, struct buf *end)
{
    buf_clear(end);
    buf_append(end, prefix.data, key_prefix_end_size(prefix));
    if (end->size == 0)
        buf_append_byte(end, 0); /* a range_end of one zero byte means no upper bound */
    else
        end->data[end->size - 1]++;
}

struct key_request key_request_times(uint64_t id, Cetcdpb__RevisionTimesRequest *message, int64_t *revisions,
                                     size_t count)
{
    cetcdpb__revision_times_request__init(message);
    message->revisions = revisions;
    message->n_revisions = count;
    return (struct key_request){.id = id,
                                .kind = KEY_REQUEST_CALL,
                                .method = API_METHOD_REVISION_TIMES,
                                .message = &message->base};
}

struct completeness key_answer_failure(const struct key_answer *answer)
{
    if (answer->archive_problem != NULL)
        return completeness_stopped("etcdtop --from DIR reads a copy", "this revision is compacted; %s",
                                    answer->archive_problem);
    if (answer->is_compacted)
        return completeness_stopped("etcdtop --from BACKUP has older ones", "this revision is compacted");
    return answer->is_refused ? completeness_refused("%s", answer->error)
                              : completeness_stopped(COMPLETENESS_RETRY, "%s", answer->error);
}
