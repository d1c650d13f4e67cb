/* For LD_PRELOAD. After each sync, appends the file's inode and its size before the sync to the file that SYNCED names.
   A sync of the file system does that for all files in the directory of SYNCED. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int note(const char *path, const struct stat *status, int kind) {
    int log = open(getenv("SYNCED"), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (kind == FTW_F) dprintf(log, "%lu %ld\n", status->st_ino, status->st_size);
    return close(log);
}

int fsync(int file) {
    struct stat status;
    if (fstat(file, &status) || syscall(SYS_fsync, file)) return -1;
    return note(NULL, &status, FTW_F);
}

int fdatasync(int file) { return fsync(file); }

int syncfs(int file) {
    ftw(dirname(strdupa(getenv("SYNCED"))), note, 16);
    return syscall(SYS_syncfs, file);
}
