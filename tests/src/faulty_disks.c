// A preloaded library that delays each sync by as many milliseconds as the file SYNC_DELAY_FILE has bytes. Deleting the
// file also ends the delays that have begun.
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 20 };

static int delayed(long call, int descriptor) {
    const char *path = getenv("SYNC_DELAY_FILE");
    struct stat file;
    for (off_t waited = 0; stat(path, &file) == 0 && waited < file.st_size; waited += STEP_MS) {
        usleep(STEP_MS * 1000);
    }
    return syscall(call, descriptor);
}

int fsync(int descriptor) { return delayed(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return delayed(SYS_fdatasync, descriptor); }
