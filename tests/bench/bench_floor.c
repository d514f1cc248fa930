/* bench_floor FOLDER: the least that a member must do with the bytes of a load, on one thread and without a protocol.
 *
 * It reads steps from the socket that is its standard input (floor.py), and answers each. It checksums the bytes that it
 * stores and copies them once. Like a member, it syncs its log before it answers, and its database only now and then.
 * It writes the log with direct I/O where the file system allows that. */
#include "base/crc32c.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LOG_SIZE = 16 << 20, MESSAGE_MAX = 4 << 20, BLOCK = 4096, COMMIT_SIZE = 4 << 20 };

struct step {
    uint32_t received, sent; /* bytes; the received ones follow the step */
    uint32_t is_logged, is_in_database, is_encrypted;
};

static uint8_t input[MESSAGE_MAX], output[MESSAGE_MAX];
static _Alignas(BLOCK) uint8_t stored[MESSAGE_MAX];

static void require(bool is_so, const char *what)
{
    if (is_so) return;
    perror(what);
    exit(1);
}

static int create(const char *name, size_t zeros)
{
    int file = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    require(file >= 0, name);
    for (size_t filled = 0; filled < zeros; filled += BLOCK)
        require(write(file, stored, BLOCK) == BLOCK, name);
    require(fsync(file) == 0, name);
    return file;
}

static bool receive(void *data, size_t size)
{
    return recv(STDIN_FILENO, data, size, MSG_WAITALL) == (ssize_t)size;
}

/* Decrypting costs as much. */
static void encrypt_in_place(EVP_CIPHER_CTX *cipher, uint8_t *data, uint32_t size)
{
    int written;
    require(EVP_EncryptUpdate(cipher, data, &written, data, (int)size) == 1, "encrypt");
}

static void write_log(int file, uint32_t size)
{
    static off_t offset;
    memcpy(stored, input, size);
    stored[0] = (uint8_t)crc32c(0, stored, size);
    uint32_t blocks = (size + BLOCK - 1) / BLOCK * BLOCK;
    require(pwrite(file, stored, blocks, offset) == blocks && fdatasync(file) == 0, "log");
    offset = (offset + blocks) % (LOG_SIZE / 2);
}

static void write_database(int file, uint32_t size)
{
    static size_t unsynced;
    require(write(file, stored, size) == size, "database");
    unsynced += size;
    if (unsynced < COMMIT_SIZE) return;
    require(fdatasync(file) == 0, "database");
    unsynced = 0;
}

int main(int count, char **words)
{
    if (count != 2) {
        fprintf(stderr, "usage: bench_floor FOLDER\n");
        return 2;
    }
    require(chdir(words[1]) == 0, words[1]);
    int log = create("log", LOG_SIZE), database = create("database", 0);
    (void)fcntl(log, F_SETFL, O_DIRECT);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    require(EVP_EncryptInit(cipher, EVP_aes_128_gcm(), stored, stored) == 1, "cipher");
    memset(stored, 'x', sizeof(stored)); /* untouched pages would all be the same one */

    for (struct step step; receive(&step, sizeof(step));) {
        require(step.received <= MESSAGE_MAX && step.sent <= MESSAGE_MAX && receive(input, step.received),
                "step");
        if (step.is_encrypted) encrypt_in_place(cipher, input, step.received);
        if (step.is_logged) write_log(log, step.received);
        if (step.is_in_database) write_database(database, step.received);

        memcpy(output, stored, step.sent);
        if (step.is_encrypted) encrypt_in_place(cipher, output, step.sent);
        require(write(STDIN_FILENO, output, step.sent) == step.sent, "answer");
    }
    EVP_CIPHER_CTX_free(cipher);
    return 0;
}
