// The baseline of Benchmarks/state: read-modify-write updates of RocksDB from plain C.
//
//   rocksdb_updates DIRECTORY KEYS UPDATES MEMORY_MB   load KEYS entries, then update random ones
//   rocksdb_updates load KEYS                          print the keys to load, one per line
//   rocksdb_updates update KEYS UPDATES                print the keys to update
//
// The first form prints the CPU seconds of both phases and the peak RSS in MiB. Its options equal
// those in Sources/Streams/MillraceRocksDB/Database.swift for one lane. It has no decoded entries, so that
// share of the memory goes to the block cache.
#include <rocksdb/c.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { KEY_BYTES = 12, VALUE_BYTES = 100, BATCH = 1000 };

static uint64_t next_random(uint64_t *state) {
    uint64_t z = *state += 0x9E3779B97F4A7C15;
    z = (z ^ z >> 30) * 0xBF58476D1CE4E5B9;
    z = (z ^ z >> 27) * 0x94D049BB133111EB;
    return z ^ z >> 31;
}

// Loading visits each key once, in a scattered order: the factor is a prime above any key count.
static void make_key(char *key, int is_update, uint64_t step, uint64_t keys, uint64_t *random) {
    uint64_t number = (is_update ? next_random(random) : step * 2654435761) % keys;
    memcpy(key, "usr", 3);
    for (int digit = KEY_BYTES - 1; digit >= 3; digit--, number /= 10) key[digit] = '0' + number % 10;
}

static void check(const char *error) {
    if (!error) return;
    fprintf(stderr, "rocksdb_updates: %s\n", error);
    exit(1);
}

static double cpu_seconds(void) {
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return usage.ru_utime.tv_sec + usage.ru_stime.tv_sec + (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static size_t clamp(size_t value, size_t low, size_t high) { return value < low ? low : value > high ? high : value; }

// The prefix rule of KeyGroup.swift. The keys here are too short to have a prefix.
static size_t prefix_length(const char *text, size_t count) {
    const unsigned char *key = (const unsigned char *)text;
    size_t start = count > 2 ? 11 + (size_t)(key[1] << 8 | key[2]) : count;
    return count > start && count > start + key[start] ? start + 1 + key[start] : 0;
}

static char *prefix_of(void *state, const char *key, size_t count, size_t *length) {
    (void)state;
    *length = prefix_length(key, count);
    return (char *)key;
}

static unsigned char has_prefix(void *state, const char *key, size_t count) {
    (void)state;
    return prefix_length(key, count) > 0;
}

static const char *prefix_name(void *state) {
    (void)state;
    return "millrace.KeyGroup.1";
}

static rocksdb_t *open_database(const char *directory, size_t memory) {
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, rocksdb_cache_create_lru(memory / 4 * 3));
    rocksdb_block_based_options_set_filter_policy(table, rocksdb_filterpolicy_create_bloom(10));
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_index_type(table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1);

    size_t buffer = clamp(memory / 8, 64 << 10, 64 << 20), level = clamp(4 * buffer, 16 << 20, SIZE_MAX);
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_options_set_prefix_extractor(
        options, rocksdb_slicetransform_create(NULL, free, prefix_of, has_prefix, has_prefix, prefix_name));
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_write_buffer_size(options, buffer);
    rocksdb_options_set_max_write_buffer_number(options, 2);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, 0.02);
    rocksdb_options_set_memtable_whole_key_filtering(options, 1);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    rocksdb_options_set_max_bytes_for_level_base(options, level);
    rocksdb_options_set_target_file_size_base(options, clamp(level, 0, 64 << 20));
    rocksdb_options_set_max_background_jobs(options, clamp(sysconf(_SC_NPROCESSORS_ONLN), 2, 4));
    char *error = NULL;
    rocksdb_t *database = rocksdb_open(options, directory, &error);
    check(error);
    return database;
}

// Waits until flushes and compactions stop using the CPU, so that each phase pays for its own.
static void settle(void) {
    double before;
    do {
        before = cpu_seconds();
        usleep(500000);
    } while (cpu_seconds() - before > 0.025);
}

// Each step reads a key, increments the counter at the start of its value, and writes it back.
static double run_phase(rocksdb_t *database, int is_update, uint64_t steps, uint64_t keys) {
    rocksdb_readoptions_t *reading = rocksdb_readoptions_create();
    rocksdb_writeoptions_t *writing = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(writing, 1);
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    uint64_t random = 1, filler = 2;
    double began = cpu_seconds();
    for (uint64_t step = 0; step < steps; step++) {
        char key[KEY_BYTES], *error = NULL;
        uint64_t value[(VALUE_BYTES + 7) / 8] = {0};
        make_key(key, is_update, step, keys, &random);
        rocksdb_pinnableslice_t *found = rocksdb_get_pinned(database, reading, key, KEY_BYTES, &error);
        check(error);
        if (found) {
            size_t size;
            memcpy(value, rocksdb_pinnableslice_value(found, &size), VALUE_BYTES);
            rocksdb_pinnableslice_destroy(found);
        } else {
            if (is_update) check("a loaded key is missing");
            // Random hexadecimal digits, as in StateBench.
            for (int index = 8; index < VALUE_BYTES; index++)
                ((char *)value)[index] = "0123456789abcdef"[next_random(&filler) & 15];
        }
        value[0]++;
        rocksdb_writebatch_put(batch, key, KEY_BYTES, (char *)value, VALUE_BYTES);
        if ((step + 1) % BATCH && step + 1 < steps) continue;
        rocksdb_write(database, writing, batch, &error);
        check(error);
        rocksdb_writebatch_clear(batch);
    }
    settle();
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(writing);
    rocksdb_readoptions_destroy(reading);
    return cpu_seconds() - began;
}

int main(int count, char **arguments) {
    uint64_t keys = count > 2 ? strtoull(arguments[2], NULL, 10) : 0;
    if (count > 5 || keys < 1 || keys > 1000000000) check("invalid arguments; see the top of rocksdb_updates.c");
    uint64_t steps = count > 3 ? strtoull(arguments[3], NULL, 10) : keys;
    if (count < 5) {
        uint64_t random = 1;
        char line[KEY_BYTES + 1] = {[KEY_BYTES] = '\n'};
        for (uint64_t step = 0; step < steps; step++) {
            make_key(line, !strcmp(arguments[1], "update"), step, keys, &random);
            fwrite(line, 1, sizeof line, stdout);
        }
        return fflush(stdout) != 0;
    }
    rocksdb_t *database = open_database(arguments[1], strtoull(arguments[4], NULL, 10) << 20);
    double load = run_phase(database, 0, keys, keys), update = run_phase(database, 1, steps, keys);
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    printf("%.3f %.3f %ld\n", load, update, usage.ru_maxrss >> 10);
    rocksdb_close(database);
    return 0;
}
