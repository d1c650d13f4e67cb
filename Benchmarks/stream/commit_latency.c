// Measures the time from a producer to a read_committed consumer, with librdkafka.
//
//   cc -O2 -o commit_latency commit_latency.c -lrdkafka -lpthread
//   commit_latency HOST:PORT INPUT_TOPIC PARTITIONS OUTPUT_TOPIC RATE SECONDS
//
// Each record is one unique word. With a word count between the two topics, each word has one
// result in partition 0 of the output. If both topics are the same, the records are read directly.
//
// A record's latency starts when it is scheduled, so a stalled producer counts. The first second
// is a warm-up. The program prints "start" and "end" around the measured period, and then one JSON
// line. It fails unless every word arrives exactly once.
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { WORD_BYTES = 16, TICKS_PER_SECOND = 1000, DRAIN_SECONDS = 20 };
static const int64_t SECOND = 1000000000;

struct load {
    rd_kafka_t *producer;
    const char *topic;
    long partitions, rate, total;
    int64_t start;
};

static _Noreturn void fail(const char *what, const char *cause) {
    fprintf(stderr, "commit_latency: %s: %s\n", what, cause);
    exit(1);
}

static int64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * SECOND + time.tv_nsec;
}

static long number(const char *text, long limit) {
    char *end;
    long value = strtol(text, &end, 10);
    if (*end || value < 1 || value > limit) fail("number out of range", text);
    return value;
}

// `settings` has names and values in turn, and ends with NULL.
static rd_kafka_t *open_client(rd_kafka_type_t type, const char *const *settings) {
    char error[512];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    // Nagle's algorithm would hold a request until the previous one is acknowledged.
    rd_kafka_conf_set(conf, "socket.nagle.disable", "true", NULL, 0);
    for (; *settings; settings += 2) {
        if (rd_kafka_conf_set(conf, settings[0], settings[1], error, sizeof error)) {
            fail(settings[0], error);
        }
    }
    rd_kafka_t *client = rd_kafka_new(type, conf, error, sizeof error);
    if (!client) fail("cannot create a client", error);
    return client;
}

static int64_t scheduled_time(const struct load *load, long index) {
    return load->start + index * TICKS_PER_SECOND / load->rate * (SECOND / TICKS_PER_SECOND);
}

static void announce(const char *line) {
    puts(line);
    fflush(stdout);
}

static void *produce(void *argument) {
    const struct load *load = argument;
    for (long index = 0; index < load->total; index++) {
        int64_t due = scheduled_time(load, index);
        struct timespec time = {.tv_sec = due / SECOND, .tv_nsec = due % SECOND};
        if (due > now()) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL);
        if (index == load->rate) announce("start");
        char word[WORD_BYTES + 1];
        snprintf(word, sizeof word, "%016lx", index);
        rd_kafka_resp_err_t error = rd_kafka_producev(
            load->producer, RD_KAFKA_V_TOPIC(load->topic),
            RD_KAFKA_V_PARTITION((int32_t)(index % load->partitions)),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_VALUE(word, WORD_BYTES),
            RD_KAFKA_V_END);
        if (error) fail("cannot produce", rd_kafka_err2str(error));
    }
    announce("end");
    return NULL;
}

static rd_kafka_t *open_consumer(const char *server, const char *topic, long partitions) {
    const char *settings[] = {
        "bootstrap.servers", server, "group.id", "reader", "enable.auto.commit", "false",
        "isolation.level", "read_committed", "fetch.wait.max.ms", "10", NULL};
    rd_kafka_t *consumer = open_client(RD_KAFKA_CONSUMER, settings);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)partitions);
    for (int32_t partition = 0; partition < partitions; partition++) {
        rd_kafka_topic_partition_list_add(list, topic, partition)->offset = 0;
    }
    rd_kafka_resp_err_t error = rd_kafka_assign(consumer, list);
    if (error) fail("cannot assign partitions", rd_kafka_err2str(error));
    rd_kafka_topic_partition_list_destroy(list);
    return consumer;
}

// Returns the index of the record that a message belongs to, or -1 for other words.
static long index_of(const rd_kafka_message_t *message, bool is_direct) {
    if ((is_direct ? message->len : message->key_len) != WORD_BYTES) return -1;
    char word[WORD_BYTES + 1] = {0};
    memcpy(word, is_direct ? message->payload : message->key, WORD_BYTES);
    if (!is_direct && (message->len != 1 || *(const char *)message->payload != '1')) {
        fail("a word was counted more than once", word);
    }
    return strtol(word, NULL, 16);
}

// Returns the latency of each record in nanoseconds.
static int64_t *consume(rd_kafka_t *consumer, const struct load *load, bool is_direct) {
    int64_t *latencies = calloc((size_t)load->total, sizeof *latencies);
    if (!latencies) fail("cannot allocate memory", "too many records");
    int64_t deadline = scheduled_time(load, load->total) + DRAIN_SECONDS * SECOND;
    for (long received = 0; received < load->total;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(consumer, 100);
        int64_t time = now();
        if (time > deadline) fail("timed out", "results are missing");
        if (!message) continue;
        long index = message->err ? -1 : index_of(message, is_direct);
        rd_kafka_message_destroy(message);
        if (index < 0) continue;
        if (index >= load->total || latencies[index]) fail("wrong results", "a word is repeated");
        latencies[index] = time - scheduled_time(load, index);
        received++;
    }
    return latencies;
}

static int ascending(const void *left, const void *right) {
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

int main(int count, char **arguments) {
    if (count != 7) fail("usage", "HOST:PORT INPUT_TOPIC PARTITIONS OUTPUT_TOPIC RATE SECONDS");
    const char *server = arguments[1], *output = arguments[4];
    struct load load = {.topic = arguments[2], .partitions = number(arguments[3], 1000)};
    load.rate = number(arguments[5], 1000000);
    load.total = load.rate * (1 + number(arguments[6], 600));
    bool is_direct = strcmp(load.topic, output) == 0;

    const char *settings[] = {
        "bootstrap.servers", server, "linger.ms", "1", "enable.idempotence", "true", NULL};
    load.producer = open_client(RD_KAFKA_PRODUCER, settings);
    // Without this request, librdkafka may take a second to find the topic's leaders.
    const struct rd_kafka_metadata *metadata;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(load.producer, load.topic, NULL);
    rd_kafka_resp_err_t error = rd_kafka_metadata(load.producer, 0, topic, &metadata, 10000);
    if (error) fail("cannot fetch metadata", rd_kafka_err2str(error));
    rd_kafka_metadata_destroy(metadata);
    rd_kafka_t *consumer = open_consumer(server, output, is_direct ? load.partitions : 1);

    load.start = now() + SECOND / 2;
    pthread_t thread;
    if (pthread_create(&thread, NULL, produce, &load)) fail("cannot start", "the producer thread");
    int64_t *measured = consume(consumer, &load, is_direct) + load.rate;
    pthread_join(thread, NULL);

    long size = load.total - load.rate;
    qsort(measured, (size_t)size, sizeof *measured, ascending);
    printf("{\"p50\": %.3f, \"p99\": %.3f, \"longest\": %.3f}\n", measured[size / 2] / 1e6,
           measured[size * 99 / 100] / 1e6, measured[size - 1] / 1e6);
    return 0;
}
