// cleanpass: the least that compaction can do: reads the finished segments of a log twice, and writes what stays of each key.
//   cc -O2 -msse4.2 -o cleanpass cleanpass.c     cleanpass FOLDER OUTPUT KEYS
// Batches are not compressed. CRCs are checked, and made anew where records go. One JSON line goes to standard output.
#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { HEADER = 61, SUMMED = 21, CHUNK = 1 << 20 };
typedef struct { uint64_t hash, offset; } Entry;

static Entry *table;
static uint64_t places;
static uint8_t *out;
static size_t held;
static int output;
static int64_t written;

static uint32_t crc(const uint8_t *bytes, size_t count) {
    uint64_t sum = 0xffffffff;
    for (; count >= 8; bytes += 8, count -= 8) {
        uint64_t word;
        memcpy(&word, bytes, 8);
        sum = __builtin_ia32_crc32di(sum, word);
    }
    for (; count; bytes++, count--) sum = __builtin_ia32_crc32qi(sum, *bytes);
    return ~(uint32_t)sum;
}

static int64_t varint(const uint8_t **at) {
    uint64_t value = 0;
    for (int shift = 0;; shift += 7) {
        uint8_t byte = *(*at)++;
        value |= (uint64_t)(byte & 127) << shift;
        if (byte < 128) return (int64_t)(value >> 1) ^ -(int64_t)(value & 1);
    }
}

static Entry *place(const uint8_t *key, int64_t count) {
    uint64_t hash = 0x9e3779b97f4a7c15u ^ count;
    for (int64_t i = 0; i < count; i++) hash = (hash ^ key[i]) * 0x100000001b3u, hash ^= hash >> 29;
    hash |= 1;
    uint64_t index = hash % places;
    while (table[index].hash && table[index].hash != hash) index = index + 1 == places ? 0 : index + 1;
    table[index].hash = hash;
    return &table[index];
}

static void flush(void) {
    if (write(output, out, held) != (ssize_t)held) perror("cleanpass"), exit(1);
    written += held;
    held = 0;
}

static void copy(const uint8_t *bytes, size_t count) {
    memcpy(out + held, bytes, count);
    held += count;
}

/// Notes the last offset of each key, or writes what stays.
static void pass(const uint8_t *bytes, int64_t size, int writes) {
    for (int64_t at = 0; at + HEADER <= size;) {
        const uint8_t *batch = bytes + at, *record = batch + HEADER;
        uint64_t base = be64toh(*(uint64_t *)batch);
        int32_t length = be32toh(*(uint32_t *)(batch + 8)) + 12, count = be32toh(*(uint32_t *)(batch + 57)), kept = 0;
        if (crc(batch + SUMMED, length - SUMMED) != be32toh(*(uint32_t *)(batch + 17)))
            fprintf(stderr, "batch CRC mismatch\n"), exit(1);
        if (writes && held + length > CHUNK) flush();
        uint8_t *copied = out + held;
        if (writes) copy(batch, HEADER);
        for (int32_t i = 0; i < count; i++) {
            const uint8_t *start = record, *next;
            int64_t size = varint(&record);
            next = record++ + size;
            varint(&record);
            uint64_t offset = base + varint(&record);
            int64_t keySize = varint(&record);
            Entry *entry = place(record, keySize);
            if (!writes) entry->offset = offset;
            else if (entry->offset <= offset) copy(start, next - start), kept++;
            record = next;
        }
        if (writes && !kept) held = copied - out;
        if (writes && kept && kept < count) {
            uint32_t all = out + held - copied;
            *(uint32_t *)(copied + 8) = htobe32(all - 12);
            *(uint32_t *)(copied + 57) = htobe32(kept);
            *(uint32_t *)(copied + 17) = htobe32(crc(copied + SUMMED, all - SUMMED));
        }
        at += length;
    }
}

int main(int count, char **words) {
    if (count < 4) return 2;
    struct dirent **names;
    int found = scandir(words[1], &names, NULL, alphasort), logs = 0;
    for (int i = 0; i < found; i++)
        if (strlen(names[i]->d_name) == 24 && !strcmp(names[i]->d_name + 20, ".log")) names[logs++] = names[i];
    places = atol(words[3]) * 5 / 4 + 16;
    table = calloc(places, sizeof *table);
    out = malloc(2 * CHUNK);
    output = open(words[2], O_WRONLY | O_CREAT | O_TRUNC, 0600);
    struct timespec begin, end;
    clock_gettime(CLOCK_MONOTONIC, &begin);
    int64_t read = 0;
    for (int writes = 0; writes < 2; writes++)
        for (int i = 0; i < logs - 1; i++) {  // the last segment is still written to
            char path[4096];
            struct stat status;
            snprintf(path, sizeof path, "%s/%s", words[1], names[i]->d_name);
            int file = open(path, O_RDONLY);
            fstat(file, &status);
            void *bytes = mmap(NULL, status.st_size, PROT_READ, MAP_PRIVATE, file, 0);
            if (writes) read += status.st_size;
            pass(bytes, status.st_size, writes);
            munmap(bytes, status.st_size);
            close(file);
        }
    flush();
    fdatasync(output);
    clock_gettime(CLOCK_MONOTONIC, &end);
    struct rusage used;
    getrusage(RUSAGE_SELF, &used);
    printf("{\"seconds\": %.2f, \"cpu_s\": %.2f, \"mb_before\": %.0f, \"mb_after\": %.0f}\n",
           end.tv_sec - begin.tv_sec + (end.tv_nsec - begin.tv_nsec) / 1e9,
           used.ru_utime.tv_sec + used.ru_stime.tv_sec + (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6, read / 1e6,
           written / 1e6);
    return 0;
}
