#define _GNU_SOURCE
#include "millrace_region.h"
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum { HUGE_PAGE_BYTES = 2 << 20, TRIM_BYTES = 32 << 20 };

static bool is_mapped(size_t size) { return size >= HUGE_PAGE_BYTES; }

/// The kernel aligns a mapping to huge pages if its length is a multiple of their size.
static size_t mapped_size(size_t size) {
    return (size + HUGE_PAGE_BYTES - 1) / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
}

/// Prints the Swift runtime's message, by which a worker recognizes a job that ran out of memory.
static void *checked(void *region, size_t size) {
    if (region != NULL && region != MAP_FAILED) return region;
    fprintf(stderr, "Fatal error: failed to allocate %zu bytes of memory with alignment 16\n", size);
    abort();
}

void *millrace_region_allocate(size_t size, bool zeroed) {
    if (!is_mapped(size)) {
        size_t bytes = size > 0 ? size : 1;
        return checked(zeroed ? calloc(1, bytes) : malloc(bytes), size);
    }
    int flags = MAP_PRIVATE | MAP_ANONYMOUS;
    void *region = checked(mmap(NULL, mapped_size(size), PROT_READ | PROT_WRITE, flags, -1, 0), size);
    madvise(region, mapped_size(size), MADV_HUGEPAGE);
    return region;
}

void *millrace_region_grow(void *region, size_t size, size_t new_size) {
    // A mapping cannot reuse the heap's free memory, so that is returned to the system first.
    if (size >= TRIM_BYTES) malloc_trim(0);
    if (is_mapped(size)) {
        void *moved = mremap(region, mapped_size(size), mapped_size(new_size), MREMAP_MAYMOVE);
        return checked(moved, new_size);
    }
    void *larger = millrace_region_allocate(new_size, false);
    memcpy(larger, region, size);
    free(region);
    return larger;
}

void millrace_region_free(void *region, size_t size) {
    if (is_mapped(size)) {
        munmap(region, mapped_size(size));
    } else {
        free(region);
    }
}
