#include "api/call_counts.h"

static bool is_streamed_read(const struct api_method *method)
{
    return method->class_id == API_CLASS_READ && method->kind != GRPC_UNARY;
}

void call_counts_begin(struct call_counts *counts, const struct api_method *method, double calls)
{
    if (!is_streamed_read(method)) counts->of[method->class_id].begun += calls;
}

void call_counts_end(struct call_counts *counts, const struct api_method *method, enum grpc_code code,
                     double calls)
{
    struct call_count *count = &counts->of[method->class_id];
    count->ended += calls;
    if (code == GRPC_OK) count->succeeded += calls;
    if (is_streamed_read(method)) count->begun += calls;

    bool shows_service = api_method_has(method, API_IS_QUICK) || method->class_id == API_CLASS_LOGIN;
    if (shows_service) counts->by_code[code] += calls;
}

struct call_count call_counts_with(const struct call_counts *counts, unsigned traits)
{
    struct call_count sum = {0};
    for (enum api_class id = 0; id < API_CLASSES; id++) {
        if (!api_class_has(id, traits)) continue;
        sum.begun += counts->of[id].begun;
        sum.ended += counts->of[id].ended;
        sum.succeeded += counts->of[id].succeeded;
    }
    return sum;
}

double call_count_open(struct call_count count)
{
    return count.begun > count.ended ? count.begun - count.ended : 0;
}
