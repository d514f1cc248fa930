/* http2_option: the options that every nghttp2 session of ours has, on client and server.
 *
 * nghttp2 keeps gaining limits against floods, which end the whole connection and are on by default. They are made for
 * browsers. Well-behaved gRPC peers reach these three, so they are lifted:
 *
 *   since  nghttp2 counts                           reached by                          what bounds the cost instead
 *   1.57   streams that the client resets           calls with short deadlines          GIVEN_UP_MAX in grpc_internal.h
 *   1.67   "glitches", such as frames that arrive   large requests that are refused,    http2_input.h counts the frames
 *          for a stream that was just reset         and calls that are canceled         that no request explains
 *   1.71   frames that wait to be sent              thousands of calls at once, or      the server stops reading while
 *                                                   calls that wait for a stream        its output is full
 *
 * nghttp2's limits on unsent acknowledgements, on the entries of a SETTINGS frame and on CONTINUATION frames stay.
 *
 * Which limits exist depends on the nghttp2 loaded at run time, which may be newer than the one used for the build.
 */
#ifndef HTTP_HTTP2_OPTION_H
#define HTTP_HTTP2_OPTION_H

#include <nghttp2/nghttp2.h>

/* The caller may set more options, and frees the result with nghttp2_option_del. A session with these options opens
 * its windows only for data that is declared as consumed. */
nghttp2_option *http2_option_new(void);

#endif
