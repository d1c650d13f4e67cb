// Only functions marked MR_AVX2 contain AVX2 instructions, so the library runs on any x86-64 CPU.
#pragma once

#include "millrace_kernels.h"

#define MR_INLINE static inline __attribute__((always_inline))
#define MR_UNROLL _Pragma("GCC unroll 8")

#if defined(__x86_64__)
#include <immintrin.h>
#define MR_AVX2 __attribute__((target("avx2,fma")))
#endif

MR_INLINE int64_t mr_min(int64_t a, int64_t b) { return a < b ? a : b; }
