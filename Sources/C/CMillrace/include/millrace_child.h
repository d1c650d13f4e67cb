// Child processes with fewer rights than ours: what has to happen between fork and exec, where Swift may not run.
#pragma once
#include <stdint.h>
#include <sys/types.h>

/// A program to be started in a session of its own.
typedef struct millrace_child {
    const char *program;
    /// Both end with a null pointer.
    char *const *arguments;
    char *const *environment;
    const char *directory;
    /// Becomes its standard output and errors. It also has an empty input, and any job key's pipe.
    int output;
    /// Whose rights it has; −1: ours.
    int64_t user;
    int64_t group;
    /// Of private memory, in bytes; 0: as much as we.
    uint64_t memory;
    /// How many processors it may use, from which of ours on; 0: all.
    int processors;
    int first_processor;
} millrace_child;

/// Starts a program. It is killed when the calling thread ends.
/// Returns its process id, or −1, the `errno` and the name of the step that failed.
pid_t millrace_start_child(const millrace_child *child, int *error, const char **step);

/// Searches the output of a program. The Glibc module does not declare `strcasestr`.
int millrace_contains_ignoring_case(const char *text, const char *part);

/// A descriptor that is readable once the process has ended; −1 and errno if there can be none.
int millrace_process_descriptor(pid_t process);

/// Creates a file that has no path and is closed on exec. Returns its descriptor, or −1 and sets errno.
int millrace_memory_file(const char *name);

/// Ends whoever is left in the process group of a child that has ended, and takes the child off the list of
/// processes. Returns its status as waitpid has it.
int millrace_end_group(pid_t process);
