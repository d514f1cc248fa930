/* Writes the diagnosed model as JSON, for scripts. */
#include "base/iso_time.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/report/json_fields.h"
#include "tools/triage/report/report.h"
#include "tools/triage/report/vitals_table.h"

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

/* Returns a JSON string, or JSON null for invalid UTF-8, which texts from the network may contain. */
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
    const struct json_field fields[] = {
        {"bad", json_boolean(experience->is_bad)},
        {"reads", json_integer((json_int_t)experience->reads)},
        {"reads_failed", json_integer((json_int_t)experience->reads_failed)},
        {"read_median_seconds", number(experience->read_typical)},
        {"read_worst_seconds", number(experience->read_worst)},
        {"write_median_seconds", number(experience->write_typical)},
        {"writes_stuck", json_boolean(experience->writes_are_stuck)},
        {"calls_failed_share", number(experience->failed_share)},
        {"calls_failed_code",
         text_json(experience->failed_share > 0 ? grpc_code_name(experience->failed_code) : "")},
    };
    return JSON_WITH_FIELDS(json_object(), fields);
}

static json_t *links_json(const struct model *model, const struct model_member *member)
{
    json_t *links = json_array();
    EACH_ROW (other, model) {
        if (other == member || !other->listed) continue;
        struct link link = link_of(model, member, other);
        const struct json_field fields[] = {
            {"to", hex(true, other->id)},
            {"state", json_string(link_state_name(link.state))},
            {"round_trip_seconds", number(link.round_trip)},
            {"loss", number(link.loss)},
            {"error", text_json(link.error)},
        };
        json_array_append_new(links, JSON_WITH_FIELDS(json_object(), fields));
    }
    return links;
}

/* Returns the member's recent warnings, or JSON null if it has sent no report. */
static json_t *conditions_json(const Cetcdpb__Report *report)
{
    json_t *conditions = report == NULL ? json_null() : json_array();
    EACH_LISTED (condition, report, conditions) {
        const struct json_field fields[] = {
            {"message", text_json(condition->message)},
            {"detail", text_json(condition->detail)},
            {"resource", text_json(finding_resource_name(condition->resource))},
            {"peer", hex(condition->peer != 0, condition->peer)},
            {"count", number((double)condition->count)},
            {"seconds_ago", number(condition->n_recent > 0 ? condition->recent[0]->age / 1e3 : NAN)},
        };
        json_array_append_new(conditions, JSON_WITH_FIELDS(json_object(), fields));
    }
    return conditions;
}

static json_t *member_json(const struct model *model, const struct model_member *member)
{
    bool fresh = member->is_fresh;
    int64_t age = model_age(model, &member->status);
    const char *role = !fresh                                               ? NULL
                       : member->is_learner                                 ? "learner"
                       : member->leader != 0 && member->id == model->leader ? "leader"
                                                                            : "follower";

    const struct json_field fields[] = {
        {"name", string(member->name)},
        {"id", hex(member->has_id, member->id)},
        {"endpoint", string(member->endpoint)},
        {"peer_url", string(member->peer_url)},
        {"up", json_boolean(member->is_up)},
        {"error", text_json(member->status.why)},
        {"answered_seconds_ago", number(age < 0 ? NAN : (double)age / 1e9)},
        {"role", role == NULL ? json_null() : json_string(role)},
        {"state", string(model_member_state(model, member))},
        {"version", fresh ? string(member->version) : json_null()},
        {"raft_term", integer(fresh, (int64_t)member->term)},
        {"raft_index", integer(fresh, (int64_t)member->index)},
        {"raft_applied_index", integer(fresh, (int64_t)member->applied)},
        {"lag", number(member->lag)},
        {"revision", integer(fresh, member->revision)},
        {"db_size", integer(fresh, member->db_size)},
        {"db_size_in_use", integer(fresh, member->db_in_use)},
        {"quota_used", number(member->quota_used)},
        {"round_trip_seconds", number(fresh ? (double)member->round_trip / 1e9 : NAN)},
        {"wal_fsync_p99_seconds", number(member->fsync)},
        {"backend_commit_p99_seconds", number(member->commit)},
        {"puts_per_second", number(member->put_rate)},
        {"ranges_per_second", number(member->range_rate)},
        {"txns_per_second", number(member->txn_rate)},
        {"uptime_seconds", number(model_uptime(model, member))},
        {"vitals", vitals_table_json(member)},
        {"clients", experience_json(&member->experience)},
        {"links", links_json(model, member)},
        {"conditions", conditions_json(member->last_report)},
    };
    return JSON_WITH_FIELDS(json_object(), fields);
}

static json_t *answer_json(enum model_answer answer)
{
    return answer == MODEL_NOT_KNOWN ? json_null() : json_boolean(answer == MODEL_YES);
}

static json_t *finding_json(const struct model *model, const struct model_finding *finding)
{
    const struct model_member *member = model_member_by_serial(model, finding->member);
    json_t *evidence = json_array();
    struct buf advice = {0};
    finding_join_steps(&advice, "", finding->advice);
    finding_join_steps(&advice, "; ", finding->more);
    for (size_t i = 0; i < finding->evidence_count; i++)
        json_array_append_new(evidence, text_json(finding->evidence[i]));

    const struct json_field fields[] = {
        {"id", json_string(finding->id)},
        {"code", json_string(finding->code)},
        {"sign", text_json(sign_entry(finding->sign)->name)},
        {"is_guess", json_boolean(finding->is_guess)},
        {"severity", json_string(finding_severity_name(finding->severity))},
        {"since", json_string(iso_time(finding->since, ISO_UTC).text)},
        {"text", text_json(finding->text)},
        {"evidence", evidence},
        {"cause", text_json(finding->cause)},
        {"do", text_json(finding->advice)},
        {"advice", text_json(buf_string(&advice))},
        {"next", text_json(finding->command)},
        {"check", text_json(finding->check)},
        {"member", member == NULL ? json_null() : string(model_member_label(member).text)},
        {"resource", text_json(finding_resource_name(finding->resource))},
        {"intermittent", json_boolean(finding->is_intermittent)},
    };
    buf_deinit(&advice);
    return JSON_WITH_FIELDS(json_object(), fields);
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
        const struct json_field fields[] = {
            {"path", string(row->path)},
            {"position", json_integer(row->position)},
            {"role", json_string(certificate_role_name(row->role))},
            {"state", json_string(certificate_state_name(row->state))},
            {"needed", json_boolean(row->is_needed)},
            {"not_before", date_json(row->begins)},
            {"not_after", date_json(row->ends)},
        };
        json_array_append_new(all, JSON_WITH_FIELDS(json_object(), fields));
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
    json_t *members = json_array(), *findings = json_array(), *alarms = json_array(), *limits = json_array();
    EACH_ROW (member, model) json_array_append_new(members, member_json(model, member));
    EACH_OF (finding, model->findings, model->finding_count)
        json_array_append_new(findings, finding_json(model, finding));
    EACH_OF (alarm, model->alarms, model->alarm_count) json_array_append_new(alarms, alarm_json(alarm));

    struct buf gap = {0};
    if (model->verdict.lacks_only_vitals) vitals_table_explain_gap(model, &gap);
    if (gap.size > 0) json_array_append_new(limits, string(buf_string(&gap)));
    buf_deinit(&gap);
    for (size_t i = 0; report_limit(model, i) != NULL; i++)
        json_array_append_new(limits, json_string(report_limit(model, i)));
    const struct json_field fields[] = {
        {"health", json_string(model_health_name(model->verdict.health))},
        {"no_fault_seen", json_boolean(model_sees_no_fault(&model->verdict))},
        {"can_write", answer_json(model->verdict.writes)},
        {"can_read", answer_json(model->verdict.reads)},
        {"may_fail", integer(model->verdict.spare >= 0, model->verdict.spare)},
        {"cluster_id", hex(model->has_cluster_id, model->cluster_id)},
        {"revision", integer(model->revision > 0, model->revision)},
        {"raft_term", integer(model->term > 0, (int64_t)model->term)},
        {"leader", hex(model->leader != 0, model->leader)},
        {"members_up", json_integer((json_int_t)model->members_up)},
        {"puts_per_second", number(model->put_rate)},
        {"ranges_per_second", number(model->range_rate)},
        {"txns_per_second", number(model->txn_rate)},
        {"watchers", number(model->watchers)},
        {"leases", number(model->leases)},
        {"keys", number(model->keys)},
        {"members", members},
        {"alarms", alarms},
        {"certificates", certificates_json(model)},
        {"findings", findings},
        {"time", json_string(iso_time(model->wall, ISO_UTC).text)},
        {"watched_seconds", number((double)(model->now - model->watched_since) / 1e9)},
        {"own_delay_seconds", number((double)model->own_delay / 1e9)},
        {"broken_invariant", text_json(model->broken == NULL ? "" : model->broken)},
        {"not_known", limits},
    };
    return JSON_WITH_FIELDS(json_object(), fields);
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
