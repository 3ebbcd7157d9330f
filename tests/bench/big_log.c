/* big_log text|json LINES [SEED]: writes a made-up log that covers 30 days, nearly in order of time.
 * "text" is nginx's combined format with a request id and a duration, "json" is a service's structured log.
 * Clients, paths and users are skewed, as in real logs. Each line has a random id, which no compressor can shrink. */
#include <math.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PICK(list) list[skewed(sizeof list / sizeof *list)]

static uint64_t state;

static uint64_t mix(uint64_t z) {
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    z = (z ^ z >> 27) * 0x94d049bb133111eb;
    return z ^ z >> 31;
}

static uint64_t next(void) {
    return mix(state += 0x9e3779b97f4a7c15);
}
static double unit(void) {
    return (double)(next() >> 11) / 9007199254740992.0;
}

/* 0 .. count - 1, small numbers far more often than large ones */
static unsigned skewed(size_t count) {
    return (unsigned)pow((double)count + 1, unit()) - 1;
}

int main(int argc, char **argv) {
    static const char *agents[] = {
        ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/126.0.0.0 "
         "Safari/537.36"),
        "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 Mobile/15E148",
        "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
        "curl/8.5.0",
        "python-requests/2.31.0",
        "ExampleBot/2.1"};
    static const char *things[] = {"items", "orders", "users", "carts", "search", "invoices"};
    static const char *methods[] = {"GET", "GET", "POST", "GET", "PUT", "DELETE"};
    static const char *troubles[] = {"timeout while waiting for db", "connection refused by cache",
                                     "deadlock detected in orders"};
    static const int good[] = {200, 200, 304, 201, 404, 301};
    if (argc < 3)
        return fputs("usage: big_log text|json LINES [SEED]\n", stderr), 2;
    int as_json = strcmp(argv[1], "json") == 0;
    long lines = strtol(argv[2], NULL, 10);
    state = argc > 3 ? strtoull(argv[3], NULL, 10) : 1;
    for (long i = 0; i < lines; i++) {
        double ms = exp(2 + 2 * unit() + 2 * unit() * unit());
        double when = 1772323200 + 30 * 86400.0 * (double)i / (double)lines + unit();
        time_t second = (time_t)when;
        struct tm day;
        char stamp[40], path[64], address[20];
        unsigned client = skewed(200000);
        uint64_t bits = mix(client), id = next();
        int is_bad = unit() < 0.01, status = is_bad ? 500 + 2 * (int)(next() % 3) : PICK(good);
        const char *agent = agents[(bits >> 40) % 6], *method = PICK(methods), *thing = PICK(things);
        unsigned bytes = status == 304 ? 0 : 200 + skewed(60000);
        gmtime_r(&second, &day);
        snprintf(path, sizeof path, "/api/%s/%u", thing, skewed(50000));
        snprintf(address, sizeof address, "10.%u.%u.%u", (unsigned)(bits & 255), (unsigned)(bits >> 8 & 255),
                 (unsigned)(bits >> 16 & 255));
        if (as_json) {
            strftime(stamp, sizeof stamp, "%FT%T", &day);
            printf("{\"time\":\"%s.%03dZ\",\"level\":\"%s\",\"host\":\"web%u\",\"msg\":\"%s\",\"method\":\"%s\","
                   "\"path\":\"%s\",\"status\":%d,"
                   "\"bytes\":%u,\"ms\":%.1f,\"ip\":\"%s\",\"user\":\"u%u\",\"agent\":\"%s\",\"request_id\":\"%"
                   "016llx\"}\n",
                   stamp, (int)((when - (double)second) * 1000), is_bad ? "error" : "info", 1 + client % 8,
                   is_bad ? PICK(troubles) : "request completed", method, path, status, bytes, ms, address, client,
                   agent, (unsigned long long)id);
        } else {
            strftime(stamp, sizeof stamp, "%d/%b/%Y:%T +0000", &day);
            printf("%s - - [%s] \"%s %s HTTP/1.1\" %d %u \"-\" \"%s\" %016llx %.3f\n", address, stamp, method, path,
                   status, bytes, agent, (unsigned long long)id, ms / 1000);
        }
    }
    return 0;
}
