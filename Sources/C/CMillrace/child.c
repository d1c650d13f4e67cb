#define _GNU_SOURCE
#include "millrace_child.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum step { SESSION, DESCRIPTORS, LIMITS, USER, DIRECTORY, EXECUTE };
static const char *const step_names[] = {"setsid", "dup2",  "setrlimit",
                                         "setuid", "chdir", "execve"};

struct failure {
    int error;
    enum step step;
};

static int limit(int resource, uint64_t value) {
    struct rlimit limit;
    if (getrlimit(resource, &limit)) return -1;
    if (limit.rlim_max != RLIM_INFINITY && limit.rlim_max < value) value = limit.rlim_max;
    limit.rlim_cur = limit.rlim_max = value;
    return setrlimit(resource, &limit);
}

/// Leaves the child some of the processors that it has, counted round from `first`.
static int choose_processors(int count, int first) {
    cpu_set_t ours, chosen;
    if (sched_getaffinity(0, sizeof ours, &ours)) return -1;
    int total = CPU_COUNT(&ours);
    if (count >= total) return 0;
    CPU_ZERO(&chosen);
    int place = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (!CPU_ISSET(cpu, &ours)) continue;
        if ((place - first % total + total) % total < count) CPU_SET(cpu, &chosen);
        place++;
    }
    return sched_setaffinity(0, sizeof chosen, &chosen);
}

/// The descriptor that the child's environment names, and that it therefore inherits; −1 if none.
static int named_descriptor(char *const *environment) {
    static const char name[] = "MILLRACE_JOB_KEY_FD=";
    for (; *environment; environment++) {
        if (!strncmp(*environment, name, sizeof name - 1)) return atoi(*environment + sizeof name - 1);
    }
    return -1;
}

/// Closes all descriptors from 4 on, except `kept`.
static int close_others(int kept) {
    if (kept < 4) return (int)syscall(SYS_close_range, 4, ~0U, 0);
    if (kept > 4 && syscall(SYS_close_range, 4, kept - 1, 0)) return -1;
    return syscall(SYS_close_range, kept + 1, ~0U, 0) || fcntl(kept, F_SETFD, 0);
}

/// Only calls that are safe between fork and exec. Returns the step that failed.
static enum step become(const millrace_child *child, int report, int kept, pid_t parent) {
    for (int number = 1; number < NSIG; number++) signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (setsid() < 0) return SESSION;
    int input = open("/dev/null", O_RDONLY);
    if (input < 0 || dup2(input, 0) < 0 || dup2(child->output, 1) < 0 || dup2(1, 2) < 0)
        return DESCRIPTORS;
    // The report goes last: exec closes it.
    if (report != 3) {
        if (dup3(report, 3, O_CLOEXEC) < 0) return DESCRIPTORS;
    }
    if (close_others(kept)) return DESCRIPTORS;
    if (limit(RLIMIT_CORE, 0)) return LIMITS;
    if (child->memory && limit(RLIMIT_DATA, child->memory)) return LIMITS;
    if (child->processors && choose_processors(child->processors, child->first_processor))
        return LIMITS;
    if (child->group >= 0) {
        gid_t group = (gid_t)child->group;
        if (setgroups(0, NULL) || setresgid(group, group, group)) return USER;
    }
    if (child->user >= 0) {
        uid_t user = (uid_t)child->user;
        if (setresuid(user, user, user)) return USER;
    }
    // No program that it starts has more rights than it. A change of the user forgets the signal, so it is
    // asked for behind it; a parent that died before that is seen by its id.
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_PDEATHSIG, SIGKILL)) return USER;
    if (getppid() != parent) _exit(1);
    // Jobs with their own users share files through their group.
    umask(child->user >= 0 ? 007 : 077);
    if (chdir(child->directory)) return DIRECTORY;
    execve(child->program, child->arguments, child->environment);
    return EXECUTE;
}

pid_t millrace_start_child(const millrace_child *child, int *error, const char **step) {
    int ends[2];
    *step = "pipe";
    if (pipe2(ends, O_CLOEXEC)) {
        *error = errno;
        return -1;
    }
    pid_t parent = getpid();
    int kept = named_descriptor(child->environment);
    pid_t process = fork();
    if (process == 0) {
        // What would be overwritten by the standard descriptors lies higher in every process that has them.
        struct failure failure;
        failure.step = become(child, ends[1], kept, parent);
        failure.error = errno;
        ssize_t written = write(failure.step > DESCRIPTORS ? 3 : ends[1], &failure, sizeof failure);
        _exit(written < 0 ? 126 : 127);
    }
    if (process < 0) {
        *error = errno;
        *step = "fork";
        close(ends[0]);
        close(ends[1]);
        return -1;
    }
    close(ends[1]);
    struct failure failure;
    ssize_t count;
    do count = read(ends[0], &failure, sizeof failure);
    while (count < 0 && errno == EINTR);
    close(ends[0]);
    if (count != sizeof failure) return process;
    waitpid(process, NULL, 0);
    *error = failure.error;
    *step = step_names[failure.step];
    return -1;
}

int millrace_contains_ignoring_case(const char *text, const char *part) {
    return strcasestr(text, part) != NULL;
}

int millrace_process_descriptor(pid_t process) {
    return (int)syscall(SYS_pidfd_open, process, 0);
}

int millrace_memory_file(const char *name) { return memfd_create(name, MFD_CLOEXEC); }

int millrace_end_group(pid_t process) {
    int status = 0;
    // Until it is waited for, nobody else can have its id.
    kill(-process, SIGKILL);
    while (waitpid(process, &status, 0) < 0 && errno == EINTR) {
    }
    return status;
}
