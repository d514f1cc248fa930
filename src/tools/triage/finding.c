#include "tools/triage/finding.h"

#include "base/array.h"

#include <string.h>

struct bytes finding_next_step(const char **steps)
{
    struct bytes step = bytes_of(*steps, strcspn(*steps, "\n"));
    *steps += step.size + ((*steps)[step.size] != 0);
    return step;
}

void finding_join_steps(struct buf *out, const char *before, const char *steps)
{
    for (; *steps != 0; before = "; ") {
        buf_append_string(out, before);
        buf_append_bytes(out, finding_next_step(&steps));
    }
}

const char *model_health_name(enum model_health health)
{
    static const char *const names[] = {"UNKNOWN", "HEALTHY", "DEGRADED", "CRITICAL"};
    return names[health];
}

const char *finding_severity_name(enum model_severity severity)
{
    static const char *const names[] = {"note", "warning", "critical"};
    return names[severity];
}

const char *finding_resource_name(Cetcdpb__Resource resource)
{
    static const char *const names[] = {"",          "link",   "disk",
                                        "processor", "memory", "descriptors",
                                        "clock",     "names",  "certificates",
                                        "settings",  "data",   "process",
                                        "clients"};
    return (size_t)resource < ARRAY_COUNT(names) ? names[resource] : "";
}
