/* Prints a line every 5 ms: the real wall-clock time, then clock_gettime (precise, coarse), gettimeofday and time, then the real
 * and the seen monotonic time, then the real wall-clock time again; all in nanoseconds. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static long long seen(clockid_t clock) {
    struct timespec t;
    if (clock_gettime(clock, &t) != 0 || t.tv_nsec < 0 || t.tv_nsec > 999999999) abort();
    return t.tv_sec * 1000000000LL + t.tv_nsec;
}

static long long real(clockid_t clock) {
    struct timespec t;
    syscall(SYS_clock_gettime, clock, &t);
    return t.tv_sec * 1000000000LL + t.tv_nsec;
}

/* The test uses only offsets whose halves are equal, so any other is a torn one. */
static void *spin(void *unused) {
    for (;;) {
        long long before = real(CLOCK_REALTIME), now = seen(CLOCK_REALTIME), after = real(CLOCK_REALTIME), step = 0x01010101010101LL;
        if ((now - before) % step > after - before) abort();
        for (int i = 0; i < 100; i++) seen(CLOCK_MONOTONIC);
    }
    return unused;
}

int main(int argc, char **argv) {
    const char *mode = argc > 1 ? argv[1] : "";
    pthread_t thread;
    if (!strcmp(mode, "spin")) for (int i = 0; i < 2; i++) pthread_create(&thread, NULL, spin, NULL);
    if (!strcmp(mode, "fork")) {
        if (fork()) for (;;) pause();
        setsid();
        prctl(PR_SET_PDEATHSIG, 9);
    }
    if (!strcmp(mode, "idle")) for (puts("0"), fflush(stdout);;) pause();
    for (;; usleep(5000)) {
        struct timeval tv;
        struct timezone tz;
        long long before = real(CLOCK_REALTIME), precise = seen(CLOCK_REALTIME), coarse = seen(CLOCK_REALTIME_COARSE);
        gettimeofday(&tv, &tz);
        long long seconds = time(NULL), real_monotonic = real(CLOCK_MONOTONIC), monotonic = seen(CLOCK_MONOTONIC);
        printf("%lld %lld %lld %lld %lld %lld %lld %lld\n", before, precise, coarse, tv.tv_sec * 1000000000LL + tv.tv_usec * 1000LL,
               seconds * 1000000000LL, real_monotonic, monotonic, real(CLOCK_REALTIME));
        fflush(stdout);
    }
}
