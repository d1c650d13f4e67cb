// words: two single-threaded word counts in C, the baselines of Benchmarks/stream, and its input generators.
//   words make MIB > FILE      lines of 6 to 14 words, the n-th word n times as rare as the first (100,000 words)
//   words events MIB > FILE    TIME,KEY,VALUE: 50 in a millisecond, up to 2 s out of order, of 10,000 keys
//   words count FILE           prints: lines, words, different words, CPU seconds. Keys are stored in the table's
//                              slots, which are prefetched and use huge pages.
//   words plain FILE           prints the same. It is a conventional hash table: FNV-1a, linear probing and memcmp.
#include <fcntl.h>
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { VOCABULARY = 100000, QUANTILES = 1 << 20 };
enum { SLOT_BITS = 20, SLOTS = 1 << SLOT_BITS, KEY_BYTES = 64 << 20, BUFFER_BYTES = 128 << 10, GROUP = 32 };

static uint64_t state = 0x9E3779B97F4A7C15;
static uint64_t next(void) {
    state ^= state << 13, state ^= state >> 7, state ^= state << 17;
    return state;
}

enum { SPELLING_BYTES = 12 };

// Spells a word of 2 to 10 letters. As in natural text, lengths vary and frequent words are short. The capitals encode
// the rank, which makes the word unique.
static void spell(int rank, char *word) {
    for (int letters = rank < 100 ? 1 : 2 + next() % 5; letters > 0; letters--) *word++ = 'a' + next() % 26;
    do *word++ = 'A' + rank % 26;
    while (rank /= 26);
}

static int make(long mib) {
    static char spellings[VOCABULARY][SPELLING_BYTES];
    static uint32_t rank[QUANTILES];
    for (int i = 0; i < VOCABULARY; i++) spell(i, spellings[i]);
    double total = 0, sum = 0;
    for (int i = 1; i <= VOCABULARY; i++) total += 1.0 / i;
    for (int i = 0, word = 0; i < QUANTILES; i++) {
        while (word < VOCABULARY - 1 && sum + 1.0 / (word + 1) < total * i / QUANTILES) sum += 1.0 / ++word;
        rank[i] = word;
    }
    for (long left = mib << 20; left > 0;) {
        int count = 6 + next() % 9;
        for (int i = 0; i < count; i++)
            left -= printf("%s%c", spellings[rank[next() % QUANTILES]], i == count - 1 ? '\n' : ' ');
    }
    return ferror(stdout) != 0;
}

static int events(long mib) {
    long left = mib << 20;
    for (uint64_t line = 0; left > 0; line++) {
        uint64_t key = (next() >> 11) % 10000 * ((next() >> 11) % 10000) / 10000;  // the smaller the more frequent
        left -= printf("%lu,k%05lu,%lu\n", 1700000000000 + line / 50 + next() % 4001 - 2000, key, next() % 1000);
    }
    return ferror(stdout) != 0;
}

// A slot holds the last 8 bytes of its word, so most lookups touch no other memory. The bytes before them are in `keys`.
struct slot {
    uint64_t count, tail;
    uint32_t key, length;  // key: an offset in `keys`
};

struct counts {
    struct slot *slots;
    char *keys;
    uint64_t key_bytes, lines, words, different;
};

static void fail(const char *message) {
    fprintf(stderr, "words: %s\n", message);
    exit(1);
}

// Fills a free slot, and copies the first `stored` bytes of its word to `keys`.
static void insert(struct counts *counts, struct slot *slot, struct slot contents, const char *word, size_t stored) {
    if (++counts->different > SLOTS / 2 || counts->key_bytes + stored > KEY_BYTES)
        fail("the input has too many different words; raise SLOT_BITS and KEY_BYTES");
    *slot = contents;
    memcpy(counts->keys + counts->key_bytes, word, stored);
    counts->key_bytes += stored;
}

static inline void add(struct counts *counts, const char *word, size_t length, uint64_t tail, uint64_t hash) {
    size_t index = hash >> (64 - SLOT_BITS), head_length = length > sizeof tail ? length - sizeof tail : 0;
    struct slot *slot;
    counts->words++;
    for (; (slot = counts->slots + index)->count; index = (index + 1) % SLOTS) {
        if (slot->tail != tail || slot->length != length) continue;
        if (head_length && memcmp(counts->keys + slot->key, word, head_length)) continue;
        slot->count++;
        return;
    }
    insert(counts, slot, (struct slot){1, tail, counts->key_bytes, length}, word, head_length);
}

static inline int is_separator(char byte) { return byte == ' ' || byte == '\n'; }

struct word {
    const char *start;
    uint64_t length, tail, hash;
};

// The last byte before `end` must be a separator. Words are looked up in groups, so that their slots can be prefetched.
static void scan(struct counts *counts, const char *at, const char *end) {
    while (at < end) {
        struct word group[GROUP];
        int size = 0;
        uint64_t lines = 0;
        for (; at < end && size < GROUP; at++) {
            const char *start = at;
            uint64_t tail = 0, hash = 0;
            for (; !is_separator(*at); at++) {
                tail = tail << 8 | (unsigned char)*at;
                hash = hash * 257 + (unsigned char)*at;
            }
            lines += *at == '\n';
            hash *= 0x9E3779B97F4A7C15;
            __builtin_prefetch(counts->slots + (hash >> (64 - SLOT_BITS)));
            if (at > start) group[size++] = (struct word){start, at - start, tail, hash};
        }
        counts->lines += lines;
        for (int i = 0; i < size; i++) add(counts, group[i].start, group[i].length, group[i].tail, group[i].hash);
    }
}

// The conventional way to do the work of `scan`. Here `tail` is the word's hash, and `keys` holds the whole word.
static void scan_plain(struct counts *counts, const char *at, const char *end) {
    struct slot *slots = counts->slots;
    const char *keys = counts->keys;
    uint64_t lines = 0, words = 0;
    for (; at < end; at++) {
        const char *word = at;
        uint64_t hash = 0xCBF29CE484222325;
        for (; *at != ' ' && *at != '\n'; at++) hash = (hash ^ (unsigned char)*at) * 0x100000001B3;
        lines += *at == '\n';
        size_t length = at - word, index = (hash ^ hash >> 32) % SLOTS;
        if (!length) continue;
        words++;
        struct slot *slot;
        for (; (slot = slots + index)->count; index = (index + 1) % SLOTS)
            if (slot->tail == hash && slot->length == length && !memcmp(keys + slot->key, word, length)) break;
        if (slot->count)
            slot->count++;
        else
            insert(counts, slot, (struct slot){1, hash, counts->key_bytes, length}, word, length);
    }
    counts->lines += lines;
    counts->words += words;
}

static int count(const char *path, void scanner(struct counts *, const char *, const char *)) {
    static char buffer[BUFFER_BYTES];
    int file = open(path, O_RDONLY);
    if (file < 0) return perror(path), 1;
    size_t table_bytes = SLOTS * sizeof(struct slot);
    void *table = mmap(NULL, table_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    struct counts counts = {.slots = table, .keys = malloc(KEY_BYTES)};
    if (table == MAP_FAILED || !counts.keys) fail("out of memory");
    if (scanner == scan) madvise(table, table_bytes, MADV_HUGEPAGE);
    struct timespec from, to;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &from);
    size_t pending = 0;  // the bytes of a word that continues in the next read
    for (ssize_t got; (got = read(file, buffer + pending, sizeof buffer - pending));) {
        if (got < 0) return perror(path), 1;
        size_t filled = pending + got, complete = filled;
        while (complete && !is_separator(buffer[complete - 1])) complete--;
        scanner(&counts, buffer, buffer + complete);
        pending = filled - complete;
        if (pending == sizeof buffer) fail("a word does not fit in the read buffer; raise BUFFER_BYTES");
        memmove(buffer, buffer + complete, pending);
    }
    buffer[pending] = '\n';
    if (pending) scanner(&counts, buffer, buffer + pending + 1);
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &to);
    printf("%lu %lu %lu %.3f\n", counts.lines, counts.words, counts.different,
           to.tv_sec - from.tv_sec + (to.tv_nsec - from.tv_nsec) / 1e9);
    return 0;
}

int main(int argc, char **argv) {
    if (argc == 3 && !strcmp(argv[1], "make")) return make(atol(argv[2]));
    if (argc == 3 && !strcmp(argv[1], "events")) return events(atol(argv[2]));
    if (argc == 3 && !strcmp(argv[1], "count")) return count(argv[2], scan);
    if (argc == 3 && !strcmp(argv[1], "plain")) return count(argv[2], scan_plain);
    return fputs("usage: words make|events MIB | words count|plain FILE\n", stderr), 2;
}
