// Splitting of text.
#pragma once
#include <stddef.h>
#include <stdint.h>

enum {
    /// The number of entries that may be overwritten after the last position.
    MILLRACE_TEXT_SLACK = 16
};

/// Stores the position of each occurrence of `byte` in ascending order, and returns their number.
/// `positions` must have room for `length + MILLRACE_TEXT_SLACK` entries.
/// Uses AVX2 if the processor has it.
size_t millrace_text_find_all(const uint8_t *bytes, uint16_t length, uint8_t byte,
                              uint16_t *positions);
/// The same without vector instructions.
size_t millrace_text_find_all_portable(const uint8_t *bytes, uint16_t length, uint8_t byte,
                                       uint16_t *positions);
