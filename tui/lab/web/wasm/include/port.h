/* port: stand-ins for glibc features that the WASI library lacks. This is included before every source file. */
#ifndef TUI_LAB_WEB_WASM_PORT_H
#define TUI_LAB_WEB_WASM_PORT_H

#include <string.h>

#define strerror_r(number, text, size) ((void)(text), strerror(number))
#define malloc_info(options, stream)   ((void)(stream))
#define F_DUPFD_CLOEXEC                0

#endif
