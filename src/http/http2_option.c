#include "http/http2_option.h"

#include <assert.h>

/* These setters exist only in some builds of nghttp2. Weak references are resolved when the program starts,
 * and are NULL if the loaded library lacks the function. A version check would not do, because distributions
 * backport such limits. Unlike dlsym, this also works in a static program. */
static void set_reset_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
    __attribute__((weakref("nghttp2_option_set_stream_reset_rate_limit")));
static void set_glitch_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
    __attribute__((weakref("nghttp2_option_set_glitch_rate_limit")));
static void set_queue_limit(nghttp2_option *option, size_t frames)
    __attribute__((weakref("nghttp2_option_set_max_outbound_queue_size")));

nghttp2_option *http2_option_new(void)
{
    nghttp2_option *option;
    int status = nghttp2_option_new(&option);
    assert(status == 0);
    (void)status;

    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);

    if (set_reset_limit != NULL) set_reset_limit(option, UINT32_MAX, UINT32_MAX);
    if (set_glitch_limit != NULL) set_glitch_limit(option, UINT32_MAX, UINT32_MAX);
    if (set_queue_limit != NULL) set_queue_limit(option, SIZE_MAX);
    return option;
}
