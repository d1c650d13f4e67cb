#include "dispatch.h"

#ifdef MR_AVX2
#include <cpuid.h>

bool mr_kernels_have_avx2(void) {
    unsigned a, b, c, d;
    const unsigned required = bit_FMA | bit_AVX | bit_OSXSAVE;
    if (!__get_cpuid(1, &a, &b, &c, &d) || (c & required) != required) return false;
    // Bits 1 and 2 of XCR0 are set if the operating system saves the 256-bit registers.
    __asm__ volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
    if ((a & 6) != 6) return false;
    return __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_AVX2) != 0;
}
#else
bool mr_kernels_have_avx2(void) { return false; }
#endif
