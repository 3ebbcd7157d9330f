/* Lets ThreadSanitizer see that libuv has closed a socket. Only builds with SANITIZE=thread contain this file.
 *
 * libuv closes sockets through syscall(), and esdb opens files through it. ThreadSanitizer does not watch that function, so
 * when a file got the number of a closed socket, it would report that two threads share one descriptor. */
#include <sys/syscall.h>
#include <unistd.h>

/* The linker's option --wrap=syscall prescribes these names. */
long __real_syscall(long number, ...);
long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f);

long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f) {
    return number == SYS_close ? close((int)a) : __real_syscall(number, a, b, c, d, e, f);
}
