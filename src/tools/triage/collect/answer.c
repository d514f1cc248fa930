#include "tools/triage/collect/answer.h"

#include <assert.h>

const ProtobufCMessageDescriptor *answer_descriptor(enum answer_kind kind)
{
    static const ProtobufCMessageDescriptor *const descriptors[ANSWER_KINDS] = {
        [ANSWER_STATUS] = &etcdserverpb__status_response__descriptor,
        [ANSWER_MEMBERS] = &etcdserverpb__member_list_response__descriptor,
        [ANSWER_LEASES] = &etcdserverpb__lease_leases_response__descriptor,
        [ANSWER_ACCESS] = &etcdserverpb__range_response__descriptor,
        [ANSWER_ADVERTISED] = &etcdserverpb__status_response__descriptor,
        [ANSWER_HASH] = &etcdserverpb__hash_kvresponse__descriptor,
        [ANSWER_READ] = &etcdserverpb__range_response__descriptor,
        [ANSWER_CONDITIONS] = &cetcdpb__conditions_response__descriptor,
        [ANSWER_USAGE] = &cetcdpb__usage_response__descriptor,
        [ANSWER_CLIENTS] = &cetcdpb__client_list_response__descriptor,
        [ANSWER_ALIAS] = &etcdserverpb__member_list_response__descriptor,
        [ANSWER_WAITING] = &cetcdpb__waiting__descriptor,
        [ANSWER_RULES] = &cetcdpb__rules_response__descriptor,
        [ANSWER_ENTRY] = &etcdserverpb__alarm_response__descriptor,
        [ANSWER_CLIENT_CERTIFICATE] = &cetcdpb__validity__descriptor,
        [ANSWER_PEER_CERTIFICATE] = &cetcdpb__validity__descriptor,
        [ANSWER_FOREIGN_MEMBERS] = &etcdserverpb__member_list_response__descriptor,
    };
    assert(kind < ANSWER_KINDS);
    return descriptors[kind];
}

static void apply_failure(const struct answer *answer, struct model *model)
{
    switch (answer->kind) {
    case ANSWER_STATUS:
        model_fail_status(model, answer->serial, answer->failure);
        break;
    case ANSWER_METRICS:
        model_fail_metrics(model, answer->serial, answer->failure);
        break;
    case ANSWER_MEMBERS:
        model_fail(&model->member_list, answer->failure);
        break;
    case ANSWER_LEASES:
        model_fail(&model->lease_list, answer->failure);
        break;
    case ANSWER_ACCESS:
        model_fail(&model->key_read, answer->failure);
        break;
    case ANSWER_ADVERTISED:
        model_fail_advertised(model, answer->serial, answer->failure);
        break;
    case ANSWER_ALIAS:
        model_fail_alias(model, answer->serial, answer->failure);
        break;
    case ANSWER_FOREIGN_MEMBERS:
        model_apply_foreign_members(model, answer->serial, NULL);
        break;
    case ANSWER_LOCAL:
        model_apply_local(model, answer->serial, answer->failure.why);
        break;
    case ANSWER_CONDITIONS:
    case ANSWER_CLIENTS: {
        struct model_member *member = model_member_by_serial(model, answer->serial);
        if (member != NULL)
            model_fail(answer->kind == ANSWER_CLIENTS ? &member->clients : &member->conditions,
                       answer->failure);
        break;
    }
    default:
        break;
    }
}

static void apply_page(const struct answer *answer, struct model *model)
{
    struct scrape scrape;
    scrape_read(&scrape, answer->page, answer->now);
    model_apply_metrics(model, answer->serial, &scrape);
}

void answer_apply(const struct answer *answer, struct model *model)
{
    const void *message = answer->message;
    if (answer->kind == ANSWER_READ) {
        model_apply_read(model, answer->serial, answer->failure, answer->round_trip, answer->now);
        return;
    }

    if (answer->kind == ANSWER_ENTRY) {
        probes_apply_entry(model, answer);
        return;
    }
    if (answer->kind == ANSWER_CLIENT_CERTIFICATE || answer->kind == ANSWER_PEER_CERTIFICATE) {
        probes_apply_certificate(model, answer);
        return;
    }

    if (answer->kind == ANSWER_METRICS) model_time_metrics(model, answer->serial, answer->round_trip);
    if (answer->failure.why != NULL) {
        apply_failure(answer, model);
        return;
    }

    assert(message == NULL || answer->message->descriptor == answer_descriptor(answer->kind));
    switch (answer->kind) {
    case ANSWER_STATUS:
        model_apply_status(model, answer->serial, message, answer->round_trip, answer->now);
        break;
    case ANSWER_METRICS:
        apply_page(answer, model);
        break;
    case ANSWER_MEMBERS:
        model_apply_members(model, message, answer->now, answer->wall);
        break;
    case ANSWER_LEASES:
        model_apply_leases(model, message, answer->now);
        break;
    case ANSWER_ACCESS:
        model_answered(&model->key_read, answer->now);
        break;
    case ANSWER_ADVERTISED:
        model_apply_advertised(model, answer->serial, message, answer->now);
        break;
    case ANSWER_CONDITIONS:
        model_apply_conditions(model, answer->serial, message, answer->now);
        break;
    case ANSWER_ALIAS:
        model_apply_alias(model, answer->serial, message);
        break;
    case ANSWER_FOREIGN_MEMBERS:
        model_apply_foreign_members(model, answer->serial, message);
        break;
    case ANSWER_WAITING:
        model_apply_waiting(model, answer->serial, message, answer->now, answer->wall);
        break;
    case ANSWER_USAGE:
        model_apply_usage(model, answer->serial, message);
        break;
    case ANSWER_CLIENTS:
        clients_apply(model, answer->serial, message, answer->now);
        break;
    case ANSWER_RULES:
        clients_apply_rules(model, answer->serial, message);
        break;
    case ANSWER_HASH:
        model_apply_hash(model, answer->serial, message);
        break;
    default:
        break;
    }
}
