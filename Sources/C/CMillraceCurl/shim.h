// libcurl, with typed wrappers for the variadic functions that Swift cannot call.
#pragma once
// A second definition of fd_set can conflict with the one in Swift's Glibc module. Only the
// unused curl_multi_fdset needs the type.
#define _SYS_SELECT_H 1
#define fd_set void
#include <curl/curl.h>
#undef fd_set

static inline CURLcode millrace_curl_initialize(void) {
    return curl_global_init(CURL_GLOBAL_DEFAULT);
}
static inline CURLcode millrace_curl_set_number(CURL *handle, CURLoption option, long value) {
    return curl_easy_setopt(handle, option, value);
}
static inline CURLcode millrace_curl_set_text(CURL *handle, CURLoption option, const char *value) {
    return curl_easy_setopt(handle, option, value);
}
static inline CURLcode millrace_curl_set_pointer(
    CURL *handle, CURLoption option, const void *value) {
    return curl_easy_setopt(handle, option, value);
}
static inline CURLcode millrace_curl_set_receiver(
    CURL *handle, CURLoption option, curl_write_callback callback) {
    return curl_easy_setopt(handle, option, callback);
}
static inline CURLcode millrace_curl_set_progress(CURL *handle, curl_xferinfo_callback callback) {
    return curl_easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, callback);
}
static inline long millrace_curl_status(CURL *handle) {
    long status = 0;
    curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
    return status;
}
