// libcurl, with typed wrappers for the variadic functions that Swift cannot call.
#pragma once
// A second definition of fd_set can conflict with the one in Swift's Glibc module. Only the
// unused curl_multi_fdset needs the type.
#define _SYS_SELECT_H 1
#define fd_set void
#include <curl/curl.h>
#undef fd_set

#include <dlfcn.h>

// The functions of a loaded libcurl.
typedef struct {
    CURLcode (*global_init)(long);
    CURL *(*easy_init)(void);
    void (*easy_cleanup)(CURL *);
    void (*easy_reset)(CURL *);
    CURLcode (*easy_perform)(CURL *);
    const char *(*easy_strerror)(CURLcode);
    struct curl_slist *(*slist_append)(struct curl_slist *, const char *);
    void (*slist_free_all)(struct curl_slist *);
    void *easy_setopt;
    void *easy_getinfo;
} millrace_curl;
typedef CURLcode (*millrace_curl_variadic)(CURL *, unsigned, ...);

// Loads and initializes the library. Returns 0 on failure.
static inline int millrace_curl_load(millrace_curl *curl, const char *path) {
    void *library = dlopen(path, RTLD_NOW);
#define LOAD(name) (curl->name = (__typeof__(curl->name))dlsym(library, "curl_" #name))
    return library && LOAD(global_init) && LOAD(easy_init) && LOAD(easy_cleanup)
        && LOAD(easy_reset) && LOAD(easy_perform) && LOAD(easy_strerror) && LOAD(slist_append)
        && LOAD(slist_free_all) && LOAD(easy_setopt) && LOAD(easy_getinfo)
        && curl->global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
#undef LOAD
}
static inline CURLcode millrace_curl_set_number(
    millrace_curl curl, CURL *handle, CURLoption option, long value) {
    return ((millrace_curl_variadic)curl.easy_setopt)(handle, option, value);
}
static inline CURLcode millrace_curl_set_text(
    millrace_curl curl, CURL *handle, CURLoption option, const char *value) {
    return ((millrace_curl_variadic)curl.easy_setopt)(handle, option, value);
}
static inline CURLcode millrace_curl_set_pointer(
    millrace_curl curl, CURL *handle, CURLoption option, const void *value) {
    return ((millrace_curl_variadic)curl.easy_setopt)(handle, option, value);
}
static inline CURLcode millrace_curl_set_receiver(
    millrace_curl curl, CURL *handle, CURLoption option, curl_write_callback callback) {
    return ((millrace_curl_variadic)curl.easy_setopt)(handle, option, callback);
}
static inline CURLcode millrace_curl_set_progress(
    millrace_curl curl, CURL *handle, curl_xferinfo_callback callback) {
    return ((millrace_curl_variadic)curl.easy_setopt)(handle, CURLOPT_XFERINFOFUNCTION, callback);
}
static inline long millrace_curl_status(
    millrace_curl curl, CURL *handle) {
    long status = 0;
    ((millrace_curl_variadic)curl.easy_getinfo)(handle, CURLINFO_RESPONSE_CODE, &status);
    return status;
}
