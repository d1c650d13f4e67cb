#include "millrace_kernels.h"

void mr_sum_rows(const mr_rank_row *rows, int64_t count, const uint32_t *entries,
                 const double *values, double *sums) {
    for (int64_t row = 0; row < count; row++) {
        const uint32_t *end = entries + rows[row].length;
        double parts[4] = {0, 0, 0, 0};
        for (; end - entries >= 4; entries += 4) {
#pragma clang loop unroll(full)
            for (int i = 0; i < 4; i++) {
                __builtin_prefetch(values + entries[MR_ENTRY_PADDING + i]);
                parts[i] += values[entries[i]];
            }
        }
        for (; entries < end; entries++) {
            __builtin_prefetch(values + entries[MR_ENTRY_PADDING]);
            parts[0] += values[*entries];
        }
        sums[row] = (parts[0] + parts[1]) + (parts[2] + parts[3]);
    }
}
