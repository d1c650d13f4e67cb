/* For LD_PRELOAD. After each sync, appends the file's inode and its size before the sync to the file that SYNCED names. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int file) {
    struct stat status;
    if (fstat(file, &status) || syscall(SYS_fsync, file)) return -1;

    int log = open(getenv("SYNCED"), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    dprintf(log, "%lu %ld\n", status.st_ino, status.st_size);
    return close(log);
}

int fdatasync(int file) { return fsync(file); }
