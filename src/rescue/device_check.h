/* device_check: finds damage that the page cache hides, and that would show only after the next reboot. */
#ifndef RESCUE_DEVICE_CHECK_H
#define RESCUE_DEVICE_CHECK_H

#include "rescue/source.h"

/* Compares the intact parts of the source with what the device holds, and marks those that differ as damaged. Returns
 * whether any does. It leaves the page cache as it is, because that may be the last good copy. */
bool rescue_check_device(struct rescue_source *source);

#endif
