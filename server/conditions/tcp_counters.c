#include "server/conditions/tcp_counters.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

bool tcp_counters_read(int socket, struct tcp_counters *counters)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
    *counters = (struct tcp_counters){.packets = info.tcpi_data_segs_out,
                                      .packets_lost = info.tcpi_total_retrans,
                                      .arrived = info.tcpi_segs_in,
                                      .timeouts = (uint32_t)info.tcpi_retransmits + info.tcpi_probes,
                                      .duplicates = info.tcpi_dsack_dups,
                                      .received = info.tcpi_data_segs_in,
                                      .received_early = info.tcpi_rcv_ooopack,
                                      .silence_ms = info.tcpi_last_ack_recv < info.tcpi_last_data_recv
                                                        ? info.tcpi_last_ack_recv
                                                        : info.tcpi_last_data_recv,
                                      .round_trip_us = info.tcpi_rtt,
                                      .is_retransmitting = info.tcpi_retransmits > 0};
    return true;
}

/* In /proc/net/netstat, the first line has the names of the counters and the second their values. */
uint64_t tcp_counters_overflows(void)
{
    char *names = NULL, *values = NULL;
    size_t names_size = 0, values_size = 0;
    uint64_t count = 0;
    FILE *file = fopen("/proc/self/net/netstat", "re");
    if (file == NULL) return 0;
    if (getline(&names, &names_size, file) > 0 && getline(&values, &values_size, file) > 0)
        for (char *name = names, *value = values; name != NULL && value != NULL;) {
            const char *number = strsep(&value, " ");
            if (strcmp(strsep(&name, " "), "ListenOverflows") == 0) count = strtoull(number, NULL, 10);
        }
    free(names);
    free(values);
    (void)fclose(file);
    return count;
}
