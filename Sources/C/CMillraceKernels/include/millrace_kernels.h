// Numeric kernels for MillraceML and MillraceGraph. They do not allocate or check their arguments.
#pragma once

#include <math.h>
#include <stdbool.h>
#include <stdint.h>

/// Rows in contiguous memory: a row-major matrix, or compressed sparse rows.
typedef struct {
    int64_t count;
    int64_t dimensions;
    const double *values;
    /// NULL for a matrix. Otherwise row i has the entries offsets[i] up to offsets[i + 1].
    const int64_t *offsets;
    /// The column of each entry of sparse rows. A row has each column at most once.
    const int32_t *indices;
} mr_rows;

/// Returns whether the CPU and the operating system support AVX2 and FMA.
/// The `avx2` argument of a kernel may be true only if they do.
bool mr_kernels_have_avx2(void);

enum {
    /// The number of centers in one block of packed centers.
    MR_CENTER_BLOCK = 8,
    /// The number of rows that are compared with a block at a time.
    MR_ROW_TILE = 5,
};

/// Packs row-major centers into blocks in which the same coordinates are adjacent.
/// `packed` has `dimensions` values per center, with `count` rounded up to whole blocks.
void mr_pack_centers(const double *centers, int64_t count, int64_t dimensions, double *packed);

/// The outputs of `mr_assign_clusters`. Each pair may be NULL.
typedef struct {
    /// Receive one value per row.
    int32_t *clusters;
    double *distances;
    /// Are added to: `dimensions` sums and one count per center.
    double *sums;
    double *counts;
} mr_assignment;

/// Finds the nearest center of each row, and returns the sum of the squared distances.
/// A tie goes to the lowest index. A row's result does not depend on the other rows.
/// For sparse rows, `scratch` holds min(rows.count, MR_ROW_TILE) * dimensions zeros.
double mr_assign_clusters(bool avx2, mr_rows rows, const double *packed, int64_t centers,
                          mr_assignment out, double *scratch);

/// Adds (f(weights . row + intercept) - label) * row to `gradient` for each row, where f is the
/// sigmoid if `logistic` is true and the identity otherwise. Returns the sum of the residuals.
double mr_add_gradient(bool avx2, mr_rows rows, const double *labels, const double *weights,
                       double intercept, bool logistic, double *gradient);

/// Returns 1 / (1 + exp(-x)).
double mr_sigmoid(double x);

/// A vertex of PageRank's matrix.
typedef struct {
    /// The number of entries in its row.
    uint32_t length;
    uint32_t outDegree;
    /// The column of the same vertex.
    uint32_t column;
} mr_rank_row;

/// The number of zeros that must follow the entries of `mr_sum_rows`. It prefetches that far ahead.
enum { MR_ENTRY_PADDING = 96 };

/// Sets sums[row] to the sum of values[entry] over the row's entries. The rows follow each other.
void mr_sum_rows(const mr_rank_row *rows, int64_t count, const uint32_t *entries,
                 const double *values, double *sums);
