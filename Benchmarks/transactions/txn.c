// txn: transactions on a Kafka-compatible broker, with librdkafka.   cc -O2 -o txn txn.c -lrdkafka
//   txn -b HOST:PORT -t TOPIC -d SECONDS [-n 10] [-s 1024] [--server-pid PID]
//       one transaction after the other: begin, -n records of -s bytes, commit; the first second is not counted
//   txn ... --flush 1      the records are delivered before the commit begins: librdkafka waits 1 ms until it registers partitions
//   txn ... --every MS     records at full speed, and a commit every so many milliseconds
//   txn ... --plain 1      records at full speed, without transactions
//   txn ... --keys N --mb M   records at full speed with one of N keys each, at random, until there are M megabytes
// One JSON line goes to standard output. The topic is there already.
#include <librdkafka/rdkafka.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static long failed;

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

static double cpu(const char *pid) {
    char path[64], text[1024];
    unsigned long user = 0, system = 0;
    snprintf(path, sizeof path, "/proc/%s/stat", pid);
    FILE *file = fopen(path, "r");
    if (!file) return 0;
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    fclose(file);
    char *end = strrchr(text, ')');
    if (end) sscanf(end + 2, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu", &user, &system);
    return (user + system) / (double)sysconf(_SC_CLK_TCK);
}

static void must(rd_kafka_error_t *error, const char *what) {
    if (!error) return;
    fprintf(stderr, "txn: %s: %s\n", what, rd_kafka_error_string(error));
    exit(1);
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    (void)client, (void)opaque;
    if (message->err) failed++;
}

static int ascending(const void *a, const void *b) {
    double x = *(const double *)a, y = *(const double *)b;
    return x < y ? -1 : x > y;
}

static void set(rd_kafka_conf_t *conf, const char *key, const char *value) {
    char error[512];
    if (rd_kafka_conf_set(conf, key, value, error, sizeof error) == RD_KAFKA_CONF_OK) return;
    fprintf(stderr, "txn: %s\n", error);
    exit(2);
}

int main(int count, char **words) {
    const char *boot = "", *topic = "txn", *pid = "0";
    long records = 10, size = 1024, every = 0, plain = 0, keys = 0, mb = 0, flush = 0;
    double length = 5;
    for (int i = 1; i + 1 < count; i += 2) {
        const char *name = words[i], *value = words[i + 1];
        if (!strcmp(name, "-b")) boot = value;
        else if (!strcmp(name, "-t")) topic = value;
        else if (!strcmp(name, "-n")) records = atol(value);
        else if (!strcmp(name, "-s")) size = atol(value);
        else if (!strcmp(name, "-d")) length = atof(value);
        else if (!strcmp(name, "--every")) every = atol(value);
        else if (!strcmp(name, "--plain")) plain = atol(value);
        else if (!strcmp(name, "--keys")) keys = atol(value);
        else if (!strcmp(name, "--flush")) flush = atol(value);
        else if (!strcmp(name, "--mb")) mb = atol(value);
        else if (!strcmp(name, "--server-pid")) pid = value;
        else return fprintf(stderr, "txn: unknown option %s\n", name), 2;
    }
    int isPaced = every || plain || keys;
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set(conf, "bootstrap.servers", boot);
    set(conf, "broker.address.family", "v4");
    set(conf, "enable.idempotence", "true");
    set(conf, "linger.ms", isPaced ? "5" : "0");
    set(conf, "queue.buffering.max.kbytes", "131072");
    if (!plain && !keys) set(conf, "transactional.id", topic);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    char error[512];
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (!client) return fprintf(stderr, "txn: %s\n", error), 2;
    if (!plain && !keys) must(rd_kafka_init_transactions(client, 60000), "init");
    char *value = malloc(size);
    for (long i = 0; i < size; i++) value[i] = 'a' + (i * 7919 >> 3) % 26;
    static double commits[1 << 20];
    long committed = 0, sent = 0;
    uint64_t chance = 1;
    double start = now() + (keys ? 0 : 1), end = start + length, first = 0, before = 0, last = 0;
    while (keys ? sent * size < mb * 1000000 : now() < end) {
        double begin = now(), due = begin + every / 1e3;
        if (!first && begin >= start) first = begin, before = cpu(pid), committed = sent = 0;
        if (!plain && !keys) must(rd_kafka_begin_transaction(client), "begin");
        for (long i = 0; every ? i % 64 || now() < due : i < (isPaced ? 10000 : records); i++) {
            char key[16];
            chance = chance * 6364136223846793005u + 1442695040888963407u;
            int keySize = keys ? snprintf(key, sizeof key, "%llu", (unsigned long long)((chance >> 20) % keys)) : 0;
            while (rd_kafka_producev(client, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(0),
                                     RD_KAFKA_V_KEY(keys ? key : NULL, keySize), RD_KAFKA_V_VALUE(value, size),
                                     RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END))
                rd_kafka_poll(client, 1);
            sent++;
        }
        if (flush) rd_kafka_flush(client, 60000);
        double asked = now();
        if (!plain && !keys) must(rd_kafka_commit_transaction(client, 60000), "commit");
        rd_kafka_poll(client, 0);
        last = now();
        if (first && committed < 1 << 20) commits[committed++] = (last - asked) * 1e3;
    }
    if (isPaced) rd_kafka_flush(client, 60000), last = now();
    double used = cpu(pid) - before, seconds = last - first;
    qsort(commits, committed, sizeof *commits, ascending);
    printf("{\"transactions\": %ld, \"records\": %ld, \"seconds\": %.2f, \"mb_s\": %.1f, \"cpu_us_per_transaction\": %.0f, "
           "\"cpu_us_per_record\": %.3f, \"commit_ms\": {\"p50\": %.2f, \"p99\": %.2f}, \"failed\": %ld}\n",
           committed, sent, seconds, sent * size / seconds / 1e6, used * 1e6 / committed, used * 1e6 / sent,
           commits[committed / 2], commits[committed * 99 / 100], failed);
    return failed > 0;
}
