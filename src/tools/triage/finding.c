#include "tools/triage/finding.h"

#include "base/array.h"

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
