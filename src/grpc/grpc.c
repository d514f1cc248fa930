#include "grpc/grpc.h"

#include "base/duration.h"
#include "base/text.h"

#include <stdio.h>

void grpc_percent_encode(struct buf *out, struct bytes text)
{
    static const char digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte >= ' ' && byte <= '~' && byte != '%') {
            buf_append_byte(out, byte);
        } else {
            const char escape[3] = {'%', digits[byte >> 4], digits[byte & 15]};
            buf_append(out, escape, sizeof(escape));
        }
    }
}

void grpc_percent_decode(struct buf *out, struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        int high = -1, low = -1;
        if (text.data[i] == '%' && text.size - i > 2) {
            high = text_hex_digit(text.data[i + 1]);
            low = text_hex_digit(text.data[i + 2]);
        }
        if (high >= 0 && low >= 0) {
            buf_append_byte(out, (uint8_t)(high << 4 | low));
            i += 2;
        } else {
            buf_append_byte(out, text.data[i]);
        }
    }
}

static const struct {
    char unit;
    int64_t nanoseconds;
} timeout_units[] = {
    {'n', 1}, {'u', 1000}, {'m', MILLISECOND}, {'S', SECOND}, {'M', MINUTE}, {'H', HOUR},
};
enum { TIMEOUT_UNITS = sizeof(timeout_units) / sizeof(timeout_units[0]), TIMEOUT_DIGITS = 8 };

bool grpc_timeout_parse(struct bytes text, int64_t *nanoseconds, struct buf *reason)
{
    if (text.size < 2) {
        buf_printf(reason, "transport: timeout string is too short: ");
        text_go_quote(reason, text);
        return false;
    }
    if (text.size > TIMEOUT_DIGITS + 1) {
        buf_printf(reason, "transport: timeout string is too long: ");
        text_go_quote(reason, text);
        return false;
    }
    int64_t unit = 0, value = 0;
    for (size_t i = 0; i < TIMEOUT_UNITS; i++) {
        if (timeout_units[i].unit == (char)text.data[text.size - 1]) unit = timeout_units[i].nanoseconds;
    }
    if (unit == 0) {
        buf_printf(reason, "transport: timeout unit is not recognized: ");
        text_go_quote(reason, text);
        return false;
    }
    for (size_t i = 0; i + 1 < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            buf_printf(reason, "strconv.ParseUint: parsing ");
            text_go_quote(reason, bytes_of(text.data, text.size - 1));
            buf_printf(reason, ": invalid syntax");
            return false;
        }
        value = value * 10 + (text.data[i] - '0');
    }
    *nanoseconds = value > INT64_MAX / unit ? INT64_MAX : value * unit;
    return true;
}

size_t grpc_timeout_format(char *out, int64_t nanoseconds)
{
    if (nanoseconds < 1) nanoseconds = 1;
    for (size_t i = 0; i < TIMEOUT_UNITS; i++) {
        /* Round up, so that the server does not give up before the client does. */
        int64_t unit = timeout_units[i].nanoseconds;
        int64_t value = nanoseconds / unit + (nanoseconds % unit != 0);
        if (value < 100000000)
            return (size_t)snprintf(out, 16, "%lld%c", (long long)value, timeout_units[i].unit);
    }
    return (size_t)snprintf(out, 16, "99999999H");
}
