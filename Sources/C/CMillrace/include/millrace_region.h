// Memory for large arrays that grow without being copied.
//
// A small region comes from malloc. A large one is a mapping of its own: it grows by remapping its
// pages, it uses transparent huge pages, and freeing it returns them to the system at once.
#pragma once
#include <stdbool.h>
#include <stddef.h>

/// Allocates `size` bytes, aligned to 16, or aborts the process if memory is exhausted.
__attribute__((returns_nonnull))
void *millrace_region_allocate(size_t size, bool zeroed);

/// Enlarges a region and returns its new address. The added bytes are undefined.
__attribute__((returns_nonnull))
void *millrace_region_grow(void *region, size_t size, size_t new_size);

/// Frees a region. `size` is the size that was last requested for it.
void millrace_region_free(void *region, size_t size);
