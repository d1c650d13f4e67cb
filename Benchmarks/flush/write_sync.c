/* Baseline for Benchmarks/flush: appends blocks to a file and calls fdatasync after each.
   usage: write_sync FILE BLOCK_BYTES BLOCKS SECONDS
   It ends after so many blocks or seconds, and prints its MB/s. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

int main(int argc, char **argv) {
    long size = argc == 5 ? atol(argv[2]) : 0, count = argc == 5 ? atol(argv[3]) : 0, written = 0;
    if (size <= 0 || count <= 0) {
        fputs("usage: write_sync FILE BLOCK_BYTES BLOCKS SECONDS\n", stderr);
        return 64;
    }
    char *block = malloc(size);
    int file = open(argv[1], O_WRONLY | O_CREAT | O_TRUNC, 0600);
    if (!block || file < 0) return perror(argv[1]), 1;
    for (long i = 0; i < size; i++) block[i] = (char)rand();
    double start = now(), end = start + atol(argv[4]);
    for (; written < count && now() < end; written++)
        if (write(file, block, size) != size || fdatasync(file) != 0) return perror(argv[1]), 1;
    printf("%f\n", written * size / 1e6 / (now() - start));
    return 0;
}
