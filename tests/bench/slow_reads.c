/* slow_reads MILLISECONDS AT_ONCE FILE: makes every read of the file take that long, as on a disk in a network. It
 * serves AT_ONCE reads at the same time, at most 64, and does not delay writes. A loop device on the file is then a
 * slow disk for a real file system, whose page faults and read-ahead work as usual.
 *
 * It mounts a FUSE file system over the file, prints a line, and ends when that is unmounted. It needs root. Nothing
 * goes through the page cache, so offsets and sizes must be multiples of 4096. */
#include "base/duration.h"
#include "net/loop.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { REQUESTS_AT_ONCE = 64, BLOCK = 4096, TRANSFER_MAX = 1 << 20 };

static struct {
    int device, file;
    uint64_t size;
    int64_t read_time;
    sem_t read_slots;
} disk;

static _Noreturn void fail(const char *what)
{
    fprintf(stderr, "slow_reads: %s: %s\n", what, strerror(errno));
    exit(1);
}

/* `result` is the number of bytes in `body`, or -1 with the reason in errno. */
static void answer(const struct fuse_in_header *request, void *body, ssize_t result)
{
    size_t size = result < 0 ? 0 : (size_t)result;
    struct fuse_out_header header = {.len = (uint32_t)(sizeof(header) + size),
                                     .error = result < 0 ? -errno : 0,
                                     .unique = request->unique};
    const struct iovec parts[] = {{&header, sizeof(header)}, {body, size}};
    if (writev(disk.device, parts, 2) < 0 && errno != ENOENT) fail("answer");
}

static void answer_init(const struct fuse_in_header *request)
{
    struct fuse_init_out settings = {.major = FUSE_KERNEL_VERSION,
                                     .minor = FUSE_KERNEL_MINOR_VERSION,
                                     .flags = FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                     .max_background = REQUESTS_AT_ONCE,
                                     .congestion_threshold = REQUESTS_AT_ONCE,
                                     .max_write = TRANSFER_MAX,
                                     .max_pages = TRANSFER_MAX / BLOCK};
    answer(request, &settings, sizeof(settings));
}

static void answer_attributes(const struct fuse_in_header *request)
{
    struct fuse_attr_out attributes = {
        .attr_valid = UINT32_MAX,
        .attr = {.ino = FUSE_ROOT_ID, .size = disk.size, .mode = S_IFREG | 0600, .nlink = 1}};
    answer(request, &attributes, sizeof(attributes));
}

/* The time of the real read is part of the delay. */
static void answer_read(const struct fuse_in_header *request, uint8_t *data)
{
    const struct fuse_read_in *wanted = (const void *)(request + 1);
    sem_wait(&disk.read_slots);
    int64_t due = clock_monotonic() + disk.read_time;
    ssize_t count = pread(disk.file, data, wanted->size, (off_t)wanted->offset);
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){due / SECOND, due % SECOND}, NULL);
    sem_post(&disk.read_slots);
    answer(request, data, count);
}

static void answer_write(const struct fuse_in_header *request, const uint8_t *data)
{
    const struct fuse_write_in *wanted = (const void *)(request + 1);
    ssize_t count = pwrite(disk.file, data, wanted->size, (off_t)wanted->offset);
    struct fuse_write_out written = {.size = (uint32_t)count};
    answer(request, &written, count < 0 ? -1 : (ssize_t)sizeof(written));
}

/* This is how the loop device gives back the space of deleted files. */
static void answer_allocate(const struct fuse_in_header *request)
{
    const struct fuse_fallocate_in *wanted = (const void *)(request + 1);
    answer(request, NULL,
           fallocate(disk.file, (int)wanted->mode, (off_t)wanted->offset, (off_t)wanted->length));
}

static void serve(const struct fuse_in_header *request, uint8_t *data)
{
    struct fuse_open_out opened = {0};
    struct fuse_statfs_out geometry = {.st.bsize = BLOCK};
    switch (request->opcode) {
    case FUSE_INIT:
        answer_init(request);
        break;
    case FUSE_GETATTR:
        answer_attributes(request);
        break;
    case FUSE_OPEN:
        answer(request, &opened, sizeof(opened));
        break;
    case FUSE_STATFS:
        answer(request, &geometry, sizeof(geometry));
        break;
    case FUSE_READ:
        answer_read(request, data);
        break;
    case FUSE_WRITE:
        answer_write(request, data);
        break;
    case FUSE_FSYNC:
        answer(request, NULL, fdatasync(disk.file));
        break;
    case FUSE_FALLOCATE:
        answer_allocate(request);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break; /* these have no answer */
    default:
        errno = ENOSYS;
        answer(request, NULL, -1);
    }
}

/* A request is placed so that the data of a write begin at a block, as direct I/O demands. */
static void *serve_requests(void *argument)
{
    enum { HEADERS = sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in) };
    uint8_t *memory = aligned_alloc(BLOCK, BLOCK + TRANSFER_MAX);
    (void)argument;
    if (memory == NULL) fail("memory");
    uint8_t *data = memory + BLOCK;
    struct fuse_in_header *request = (void *)(data - HEADERS);
    for (;;) {
        if (read(disk.device, request, HEADERS + TRANSFER_MAX) > 0)
            serve(request, data);
        else if (errno == ENODEV) /* unmounted */
            _exit(0);
        else if (errno != EINTR && errno != ENOENT)
            fail("request");
    }
}

int main(int count, char **words)
{
    char options[128];
    if (count != 4) {
        fprintf(stderr, "usage: slow_reads MILLISECONDS AT_ONCE FILE\n");
        return 2;
    }
    disk.read_time = (int64_t)(strtod(words[1], NULL) * MILLISECOND);
    sem_init(&disk.read_slots, 0, (unsigned)strtoul(words[2], NULL, 10));
    disk.file = open(words[3], O_RDWR | O_DIRECT);
    if (disk.file < 0) fail(words[3]);
    disk.size = (uint64_t)lseek(disk.file, 0, SEEK_END);

    disk.device = open("/dev/fuse", O_RDWR);
    if (disk.device < 0) fail("/dev/fuse");
    snprintf(options, sizeof(options), "fd=%d,rootmode=%o,user_id=0,group_id=0", disk.device, S_IFREG);
    if (mount("slow_reads", words[3], "fuse", 0, options) != 0) fail("mount");
    puts("mounted");
    fflush(stdout);

    prctl(PR_SET_TIMERSLACK, 1);
    for (int i = 1; i < REQUESTS_AT_ONCE; i++) {
        pthread_t thread;
        if ((errno = pthread_create(&thread, NULL, serve_requests, NULL)) != 0) fail("thread");
    }
    serve_requests(NULL);
}
