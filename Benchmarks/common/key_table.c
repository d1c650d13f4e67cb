// The baseline of Benchmarks/common/large_state.py: a plain C hash table of keys and counts.
//
//   key_table lines KEYS PART PARTS   print one part of the job's input, ten keys per line
//   key_table dump KEYS               print "KEY 1" for each key, as a changelog holds them
//   key_table load FILE               load a dump; print keys, CPU seconds, RSS and peak RSS in KiB
//
// The table uses linear probing, stores keys of up to 15 bytes inline, and doubles when it is
// three quarters full. Like the job's table, it requests transparent huge pages.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

enum { KEYS_PER_LINE = 10, FIRST_NUMBER = 100000000 };

struct entry {
    char key[15];
    uint8_t length; // 0 marks a free entry.
    int64_t count;
};

static struct entry *entries;
static size_t capacity, used;

static void fail(const char *cause) {
    fprintf(stderr, "key_table: %s\n", cause);
    exit(1);
}

static struct entry *find(const struct entry *wanted) {
    uint64_t words[2];
    memcpy(words, wanted, sizeof words);
    __uint128_t product = (__uint128_t)(words[0] ^ 0x9E3779B97F4A7C15) * (words[1] ^ 0xBF58476D1CE4E5B9);
    uint64_t hash = (uint64_t)(product ^ product >> 64) * 0x94D049BB133111EB;
    size_t slot = hash >> __builtin_clzll(capacity - 1);
    while (entries[slot].length && memcmp(&entries[slot], wanted, sizeof words)) slot = (slot + 1) & (capacity - 1);
    return &entries[slot];
}

static void grow(void) {
    struct entry *old = entries;
    size_t old_capacity = capacity;
    capacity = capacity ? 2 * capacity : 1024;
    size_t size = capacity * sizeof *entries;
    entries = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (entries == MAP_FAILED) fail("out of memory");
    madvise(entries, size, MADV_HUGEPAGE);
    for (size_t slot = 0; slot < old_capacity; slot++) {
        if (old[slot].length) *find(&old[slot]) = old[slot];
    }
    if (old) munmap(old, old_capacity * sizeof *old);
}

static long status_kib(const char *field) {
    FILE *status = fopen("/proc/self/status", "r");
    if (!status) fail("cannot open /proc/self/status");
    char line[256];
    long kib = 0;
    while (fgets(line, sizeof line, status)) {
        if (!strncmp(line, field, strlen(field))) kib = atol(line + strlen(field));
    }
    fclose(status);
    return kib;
}

static void load(const char *path) {
    FILE *file = fopen(path, "r");
    if (!file) fail("cannot open the dump");
    char line[64];
    while (fgets(line, sizeof line, file)) {
        struct entry entry = {0};
        const char *space = strchr(line, ' ');
        if (!space || space == line || (size_t)(space - line) > sizeof entry.key) fail("the dump has an invalid line");
        entry.length = space - line;
        memcpy(entry.key, line, entry.length);
        entry.count = atol(space);
        if (used >= capacity / 4 * 3) grow();
        struct entry *found = find(&entry);
        used += !found->length;
        *found = entry;
    }
    fclose(file);
    printf("%zu %.3f %ld %ld\n", used, (double)clock() / CLOCKS_PER_SEC, status_kib("VmRSS:"), status_kib("VmHWM:"));
}

static void print_lines(long keys, long part, long parts) {
    for (long first = part * KEYS_PER_LINE; first < keys; first += parts * KEYS_PER_LINE) {
        long end = first + KEYS_PER_LINE < keys ? first + KEYS_PER_LINE : keys;
        for (long key = first; key < end; key++) printf("usr%ld%c", FIRST_NUMBER + key, key + 1 < end ? ' ' : '\n');
    }
}

int main(int argc, char **argv) {
    if (argc == 5 && !strcmp(argv[1], "lines") && atol(argv[4]) > 0) {
        print_lines(atol(argv[2]), atol(argv[3]), atol(argv[4]));
    } else if (argc == 3 && !strcmp(argv[1], "dump")) {
        for (long key = 0, keys = atol(argv[2]); key < keys; key++) printf("usr%ld 1\n", FIRST_NUMBER + key);
    } else if (argc == 3 && !strcmp(argv[1], "load")) {
        load(argv[2]);
    } else {
        fail("usage: key_table lines KEYS PART PARTS | dump KEYS | load FILE");
    }
    return 0;
}
