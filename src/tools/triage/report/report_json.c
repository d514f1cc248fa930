/* The model as JSON, for scripts. */
#include "base/iso_time.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/report/report.h"

#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <stdlib.h>

static json_t *number(double value)
{
    return isfinite(value) ? json_real(value) : json_null();
}

static json_t *integer(bool known, int64_t value)
{
    return known ? json_integer(value) : json_null();
}

static json_t *hex(bool known, uint64_t value)
{
    return known ? json_sprintf("%" PRIx64, value) : json_null();
}

/* Texts come from the network; invalid UTF-8 becomes null. */
static json_t *string(const char *text)
{
    json_t *value = json_string(text);
    return value != NULL ? value : json_null();
}

static json_t *text_json(const char *text)
{
    return text[0] == 0 ? json_null() : string(text);
}

static json_t *experience_json(const struct experience *experience)
{
    json_t *out = json_object();
    json_object_set_new(out, "bad", json_boolean(experience->is_bad));
    json_object_set_new(out, "reads", json_integer((json_int_t)experience->reads));
    json_object_set_new(out, "reads_failed", json_integer((json_int_t)experience->reads_failed));
    json_object_set_new(out, "read_median_seconds", number(experience->read_typical));
    json_object_set_new(out, "read_worst_seconds", number(experience->read_worst));
    json_object_set_new(out, "write_median_seconds", number(experience->write_typical));
    json_object_set_new(out, "writes_stuck", json_boolean(experience->writes_are_stuck));
    json_object_set_new(out, "calls_failed_share", number(experience->failed_share));
    json_object_set_new(out, "calls_failed_code",
                        text_json(experience->failed_share > 0 ? grpc_code_name(experience->failed_code)
                                                               : ""));
    return out;
}

static json_t *links_json(const struct model *model, const struct model_member *member)
{
    json_t *links = json_array();
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other == member || !other->listed) continue;
        struct link link = link_of(model, member, other);
        json_t *out = json_object();
        json_object_set_new(out, "to", hex(true, other->id));
        json_object_set_new(out, "state", json_string(link_state_name(link.state)));
        json_object_set_new(out, "round_trip_seconds", number(link.round_trip));
        json_object_set_new(out, "loss", number(link.loss));
        json_object_set_new(out, "error", text_json(link.error));
        json_array_append_new(links, out);
    }
    return links;
}

/* Returns the member's recent warnings, or JSON null if it has sent no report. */
static json_t *conditions_json(const Cetcdpb__Report *report)
{
    json_t *conditions = report == NULL ? json_null() : json_array();
    for (size_t i = 0; report != NULL && i < report->n_conditions; i++) {
        const Cetcdpb__Condition *condition = report->conditions[i];
        json_t *out = json_object();
        json_object_set_new(out, "message", text_json(condition->message));
        json_object_set_new(out, "detail", text_json(condition->detail));
        json_object_set_new(out, "resource", text_json(finding_resource_name(condition->resource)));
        json_object_set_new(out, "peer", hex(condition->peer != 0, condition->peer));
        json_object_set_new(out, "count", number((double)condition->count));
        json_object_set_new(out, "seconds_ago",
                            number(condition->n_recent > 0 ? condition->recent[0]->age / 1e3 : NAN));
        json_array_append_new(conditions, out);
    }
    return conditions;
}

static json_t *member_json(const struct model *model, const struct model_member *member)
{
    bool fresh = member->is_fresh;
    int64_t age = model_age(model, &member->status);
    json_t *out = json_object();
    const char *role = !fresh                                               ? NULL
                       : member->is_learner                                 ? "learner"
                       : member->leader != 0 && member->id == model->leader ? "leader"
                                                                            : "follower";

    json_object_set_new(out, "name", string(member->name));
    json_object_set_new(out, "id", hex(member->has_id, member->id));
    json_object_set_new(out, "endpoint", string(member->endpoint));
    json_object_set_new(out, "peer_url", string(member->peer_url));
    json_object_set_new(out, "up", json_boolean(member->is_up));
    json_object_set_new(out, "error", text_json(member->status.why));
    json_object_set_new(out, "answered_seconds_ago", number(age < 0 ? NAN : (double)age / 1e9));
    json_object_set_new(out, "role", role == NULL ? json_null() : json_string(role));
    json_object_set_new(out, "state", string(model_member_state(model, member)));

    json_object_set_new(out, "version", fresh ? string(member->version) : json_null());
    json_object_set_new(out, "raft_term", integer(fresh, (int64_t)member->term));
    json_object_set_new(out, "raft_index", integer(fresh, (int64_t)member->index));
    json_object_set_new(out, "raft_applied_index", integer(fresh, (int64_t)member->applied));
    json_object_set_new(out, "lag", number(member->lag));
    json_object_set_new(out, "revision", integer(fresh, member->revision));
    json_object_set_new(out, "db_size", integer(fresh, member->db_size));
    json_object_set_new(out, "db_size_in_use", integer(fresh, member->db_in_use));
    json_object_set_new(out, "quota_used", number(member->quota_used));

    json_object_set_new(out, "round_trip_seconds", number(fresh ? (double)member->round_trip / 1e9 : NAN));
    json_object_set_new(out, "wal_fsync_p99_seconds", number(member->fsync));
    json_object_set_new(out, "backend_commit_p99_seconds", number(member->commit));
    json_object_set_new(out, "puts_per_second", number(member->put_rate));
    json_object_set_new(out, "ranges_per_second", number(member->range_rate));
    json_object_set_new(out, "txns_per_second", number(member->txn_rate));
    json_object_set_new(out, "uptime_seconds", number(model_uptime(model, member)));

    json_object_set_new(out, "clients", experience_json(&member->experience));
    json_object_set_new(out, "links", links_json(model, member));
    json_object_set_new(out, "conditions", conditions_json(member->last_report));
    return out;
}

static json_t *answer_json(enum model_answer answer)
{
    return answer == MODEL_NOT_KNOWN ? json_null() : json_boolean(answer == MODEL_YES);
}

static json_t *finding_json(const struct model *model, const struct model_finding *finding)
{
    const struct model_member *member = model_member_by_serial(model, finding->member);
    json_t *out = json_object(), *evidence = json_array();
    struct buf advice = {0};
    finding_join_steps(&advice, "", finding->advice);
    finding_join_steps(&advice, "; ", finding->more);
    for (size_t i = 0; i < finding->evidence_count; i++)
        json_array_append_new(evidence, text_json(finding->evidence[i]));

    json_object_set_new(out, "id", json_string(finding->id));
    json_object_set_new(out, "code", json_string(finding->code));
    json_object_set_new(out, "sign", text_json(sign_entry(finding->sign)->name));
    json_object_set_new(out, "is_guess", json_boolean(finding->is_guess));
    json_object_set_new(out, "severity", json_string(finding_severity_name(finding->severity)));
    json_object_set_new(out, "since", json_string(iso_time(finding->since, ISO_UTC).text));
    json_object_set_new(out, "text", text_json(finding->text));
    json_object_set_new(out, "evidence", evidence);
    json_object_set_new(out, "cause", text_json(finding->cause));
    json_object_set_new(out, "do", text_json(finding->advice));
    json_object_set_new(out, "advice", text_json(buf_string(&advice)));
    json_object_set_new(out, "next", text_json(finding->command));
    json_object_set_new(out, "check", text_json(finding->check));
    json_object_set_new(out, "member",
                        member == NULL ? json_null() : string(model_member_label(member).text));
    json_object_set_new(out, "resource", text_json(finding_resource_name(finding->resource)));
    json_object_set_new(out, "intermittent", json_boolean(finding->is_intermittent));
    buf_deinit(&advice);
    return out;
}

/* Takes seconds, because a certificate's expiry can overflow 64-bit nanoseconds. */
static json_t *date_json(int64_t seconds)
{
    return seconds == 0 ? json_null() : json_string(iso_time_of_seconds(seconds, 0, ISO_UTC).text);
}

static json_t *certificates_json(const struct model *model)
{
    json_t *all = json_array();
    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++) {
        const struct model_certificate *row = &model->host->certificates[i];
        json_t *out = json_object();
        json_object_set_new(out, "path", string(row->path));
        json_object_set_new(out, "position", json_integer(row->position));
        json_object_set_new(out, "role", json_string(certificate_role_name(row->role)));
        json_object_set_new(out, "state", json_string(certificate_state_name(row->state)));
        json_object_set_new(out, "needed", json_boolean(row->is_needed));
        json_object_set_new(out, "not_before", date_json(row->begins));
        json_object_set_new(out, "not_after", date_json(row->ends));
        json_array_append_new(all, out);
    }
    return all;
}

static json_t *alarm_json(const struct model_alarm *alarm)
{
    const char *name = alarm->kind == ETCDSERVERPB__ALARM_TYPE__NOSPACE ? "NOSPACE" : "CORRUPT";
    return json_pack("{soss}", "member", hex(true, alarm->member), "alarm", name);
}

json_t *report_json_object(const struct model *model)
{
    json_t *root = json_object(), *members = json_array(), *findings = json_array(), *alarms = json_array();
    for (size_t i = 0; i < model->member_count; i++)
        json_array_append_new(members, member_json(model, model->members[i]));
    for (size_t i = 0; i < model->finding_count; i++)
        json_array_append_new(findings, finding_json(model, &model->findings[i]));
    for (size_t i = 0; i < model->alarm_count; i++)
        json_array_append_new(alarms, alarm_json(&model->alarms[i]));

    json_object_set_new(root, "health", json_string(model_health_name(model->verdict.health)));
    json_object_set_new(root, "can_write", answer_json(model->verdict.writes));
    json_object_set_new(root, "can_read", answer_json(model->verdict.reads));
    json_object_set_new(root, "may_fail", integer(model->verdict.spare >= 0, model->verdict.spare));
    json_object_set_new(root, "cluster_id", hex(model->has_cluster_id, model->cluster_id));
    json_object_set_new(root, "revision", integer(model->revision > 0, model->revision));
    json_object_set_new(root, "raft_term", integer(model->term > 0, (int64_t)model->term));
    json_object_set_new(root, "leader", hex(model->leader != 0, model->leader));
    json_object_set_new(root, "members_up", json_integer((json_int_t)model->members_up));

    json_object_set_new(root, "puts_per_second", number(model->put_rate));
    json_object_set_new(root, "ranges_per_second", number(model->range_rate));
    json_object_set_new(root, "txns_per_second", number(model->txn_rate));
    json_object_set_new(root, "watchers", number(model->watchers));
    json_object_set_new(root, "leases", number(model->leases));
    json_object_set_new(root, "keys", number(model->keys));

    json_object_set_new(root, "members", members);
    json_object_set_new(root, "alarms", alarms);
    json_object_set_new(root, "certificates", certificates_json(model));
    json_object_set_new(root, "findings", findings);
    json_object_set_new(root, "time", json_string(iso_time(model->wall, ISO_UTC).text));
    json_object_set_new(root, "watched_seconds", number((double)(model->now - model->watched_since) / 1e9));
    json_object_set_new(root, "own_delay_seconds", number((double)model->own_delay / 1e9));
    json_object_set_new(root, "broken_invariant", text_json(model->broken == NULL ? "" : model->broken));

    json_t *limits = json_array();
    for (size_t i = 0; report_limit(model, i) != NULL; i++)
        json_array_append_new(limits, json_string(report_limit(model, i)));
    json_object_set_new(root, "not_known", limits);
    return root;
}

void report_json(const struct model *model, struct buf *out)
{
    report_json_write(report_json_object(model), out);
}

void report_json_write(json_t *root, struct buf *out)
{
    char *text = json_dumps(root, JSON_INDENT(2) | JSON_REAL_PRECISION(9));
    buf_append_string(out, text);
    buf_append_byte(out, '\n');
    free(text);
    json_decref(root);
}
