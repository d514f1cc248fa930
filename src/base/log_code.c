#include "base/log_code.h"

#include <assert.h>
#include <string.h>

static const char *const names[LOG_CODES] = {
    "",
#define CODE(name) #name,
#include "base/log_code.def"
#undef CODE
};

struct log_field log_code_field(enum log_code code)
{
    assert(code < LOG_CODES);
    struct log_field field = LOG_STRING(LOG_CODE_KEY, names[code]);
    if (code == LOG_CODE_NONE) field.kind = LOG_FIELD_ABSENT;
    return field;
}

enum log_code log_code_named(const char *name)
{
    for (enum log_code code = LOG_CODE_NONE; code < LOG_CODES; code++)
        if (strcmp(names[code], name) == 0) return code;
    return LOG_CODE_NONE;
}
