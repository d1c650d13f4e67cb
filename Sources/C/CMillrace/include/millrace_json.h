// Scanning of long JSON strings.
#pragma once
#include <stddef.h>
#include <stdint.h>

/// Returns the number of leading bytes that are ASCII and need no escape in a JSON string.
/// Uses AVX2 if the processor has it.
size_t millrace_json_plain_prefix(const uint8_t *bytes, size_t length);
/// The same without vector instructions.
size_t millrace_json_plain_prefix_portable(const uint8_t *bytes, size_t length);
