/* esdb-http: makes HTTP requests for a tool, one at a time, and keeps the connection between them. Standard input and output
 * are a socket; see remote_wire.h. It ends when that is closed.
 *
 * It is a program of its own because libcurl and its TLS library cannot be linked statically, and take ten times as long to
 * load as a tool takes to run. */
#include <curl/curl.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "cmd/helpers/socket.h"
#include "libcore/base/remote_wire.h"

#define BUFFER_SIZE (256L << 10)
#define PROBE_MS 2000L

struct request {
    char *part[ES_HTTP_SEND]; /* owned; each ends with a NUL. NULL: not given */
    size_t body_len, body_sent;
    bool has_status;
    CURL *curl;
};

/* ---- the tool ---- */

static void put(char type, const char *at, size_t len) {
    char head[ES_PACKET_HEAD];
    struct iovec parts[] = {{head, sizeof head}, {(void *)at, len}};

    es_packet_put_head(head, type, len);
    for (size_t left = sizeof head + len; left > 0;) {
        ssize_t n = writev(STDOUT_FILENO, parts, 2);

        if (n < 0)
            _exit(0);
        left -= (size_t)n;
        for (int i = 0; i < 2; i++) {
            size_t done = (size_t)n < parts[i].iov_len ? (size_t)n : parts[i].iov_len;

            parts[i] = (struct iovec){(char *)parts[i].iov_base + done, parts[i].iov_len - done};
            n -= (ssize_t)done;
        }
    }
}

static void take_request(struct request *r) {
    char head[ES_PACKET_HEAD];

    for (socket_get(head, sizeof head); (unsigned char)head[0] < ES_HTTP_SEND; socket_get(head, sizeof head)) {
        size_t len = es_packet_len(head);
        char **part = &r->part[(unsigned char)head[0]];

        if (*part || !(*part = calloc(1, len + 1)))
            _exit(1);
        socket_get(*part, len);
        if (head[0] == ES_HTTP_BODY)
            r->body_len = len;
    }
}

/* ---- callbacks of libcurl ---- */

static size_t on_upload(char *out, size_t size, size_t count, void *context) {
    struct request *r = context;
    size_t len = r->body_len - r->body_sent < size * count ? r->body_len - r->body_sent : size * count;

    put(ES_HTTP_SENDING, NULL, 0);
    memcpy(out, r->part[ES_HTTP_BODY] + r->body_sent, len);
    r->body_sent += len;
    return len;
}

/* libcurl would repeat a request whose reused connection breaks, although the server may have carried it out. */
static int on_rewind(void *context, curl_off_t offset, int origin) {
    (void)offset, (void)origin;
    return ((struct request *)context)->body_sent == 0 ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
}

static void put_status(struct request *r) {
    char digits[24];
    long status = 0;

    if (r->has_status || curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &status) != CURLE_OK || status < 200)
        return;
    r->has_status = true;
    put(ES_HTTP_STATUS, digits, (size_t)snprintf(digits, sizeof digits, "%ld", status));
}

static size_t on_data(char *at, size_t size, size_t count, void *context) {
    put_status(context);
    put(ES_HTTP_DATA, at, size * count);
    return size * count;
}

/* ---- a request ---- */

static struct curl_slist *prepare(struct request *r, char *error) {
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/octet-stream");
    CURL *c = r->curl;
    char *bearer;

    if (r->part[ES_HTTP_TOKEN]) {
        if (asprintf(&bearer, "Authorization: Bearer %s", r->part[ES_HTTP_TOKEN]) < 0)
            _exit(1);
        headers = curl_slist_append(headers, bearer);
        free(bearer);
    }
    curl_easy_reset(c);
    curl_easy_setopt(c, CURLOPT_URL, r->part[ES_HTTP_URL]);
    curl_easy_setopt(c, CURLOPT_UNIX_SOCKET_PATH, r->part[ES_HTTP_SOCKET]);
    curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c, CURLOPT_USERAGENT, "esdb");
    curl_easy_setopt(c, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(c, CURLOPT_CONNECTTIMEOUT_MS, (long)ES_HTTP_CONNECT_MS);
    curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
    curl_easy_setopt(c, CURLOPT_BUFFERSIZE, BUFFER_SIZE);
    curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(c, CURLOPT_WRITEDATA, r);
    if (r->part[ES_HTTP_CA_FILE]) {
        curl_easy_setopt(c, CURLOPT_CAINFO, r->part[ES_HTTP_CA_FILE]);
        curl_easy_setopt(c, CURLOPT_CAPATH, NULL);
    }
    if (r->part[ES_HTTP_BODY]) {
        curl_easy_setopt(c, CURLOPT_POST, 1L);
        curl_easy_setopt(c, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body_len);
        curl_easy_setopt(c, CURLOPT_UPLOAD_BUFFERSIZE, BUFFER_SIZE);
        curl_easy_setopt(c, CURLOPT_READFUNCTION, on_upload);
        curl_easy_setopt(c, CURLOPT_READDATA, r);
        curl_easy_setopt(c, CURLOPT_SEEKFUNCTION, on_rewind);
        curl_easy_setopt(c, CURLOPT_SEEKDATA, r);
    }
    return headers;
}

/* The tool sends nothing during a request, so input means that it is gone. */
static CURLcode perform(CURLM *multi, CURL *curl) {
    struct curl_waitfd tool = {STDIN_FILENO, CURL_WAIT_POLLIN, 0};
    const CURLMsg *done;
    CURLcode result;
    int count = 1;

    curl_multi_add_handle(multi, curl);
    while (curl_multi_perform(multi, &count) == CURLM_OK && count > 0)
        if (curl_multi_poll(multi, &tool, 1, 60000, NULL) != CURLM_OK || tool.revents != 0)
            _exit(0);
    if (!(done = curl_multi_info_read(multi, &count)))
        _exit(1);
    result = done->data.result;
    curl_multi_remove_handle(multi, curl);
    return result;
}

static bool has_tls(const struct request *r) {
    return strncmp(r->part[ES_HTTP_URL], "https:", 6) == 0;
}

/* ---- http:// for https://, and the reverse ---- */

/* Returns whether the request's host and port understand a scheme. Neither the token nor any data is sent, and only the status is
 * looked at, so the certificate does not matter. */
static bool speaks(CURLM *multi, const struct request *r, const char *scheme) {
    CURL *curl = curl_easy_init();
    CURLU *url = curl_url();
    char *port = NULL;
    long status = 0;

    if (curl && url && curl_url_set(url, CURLUPART_URL, r->part[ES_HTTP_URL], 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        curl_url_set(url, CURLUPART_SCHEME, scheme, 0);
        curl_url_set(url, CURLUPART_PORT, port, 0);
        curl_url_set(url, CURLUPART_PATH, "/health", 0);
        curl_url_set(url, CURLUPART_QUERY, NULL, 0);
        curl_easy_setopt(curl, CURLOPT_CURLU, url);
        curl_easy_setopt(curl, CURLOPT_NOBODY, 1L);
        curl_easy_setopt(curl, CURLOPT_USERAGENT, "esdb");
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
        curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
        curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, PROBE_MS);
        perform(multi, curl);
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    }
    curl_easy_cleanup(curl);
    curl_url_cleanup(url);
    curl_free(port);
    return status != 0 && status != 400;
}

/* A server that expects TLS closes the connection, or sends an alert; nginx and Apache answer with a page of status 400. */
static bool may_expect_tls(const struct request *r, CURLcode result) {
    const char *type = NULL;
    long status = 0;

    curl_easy_getinfo(r->curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(r->curl, CURLINFO_CONTENT_TYPE, &type);
    if (status != 0)
        return status == 400 && !(type && strstr(type, "problem+json"));
    return result == CURLE_GOT_NOTHING || result == CURLE_RECV_ERROR || result == CURLE_SEND_ERROR ||
           result == CURLE_UNSUPPORTED_PROTOCOL || result == CURLE_WEIRD_SERVER_REPLY;
}

/* A server that has just crashed looks the same, and may have carried out the request. So this asks the server. */
static bool has_wrong_scheme(CURLM *multi, const struct request *r, CURLcode result) {
    if (r->part[ES_HTTP_SOCKET])
        return false;
    if (has_tls(r))
        return result == CURLE_SSL_CONNECT_ERROR && speaks(multi, r, "http");
    return may_expect_tls(r, result) && !speaks(multi, r, "http") && speaks(multi, r, "https");
}

/* ---- the result ---- */

/* Returns the name of the variable that may have led to a proxy, or NULL. Its value may contain a password. */
static const char *proxy_variable(const struct request *r) {
    static const char *const names[] = {"http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"};

    for (size_t i = 0; i < sizeof names / sizeof *names && !r->part[ES_HTTP_SOCKET]; i++) {
        const char *value = getenv(names[i]);

        if (value && *value && (i > 2 || (i > 0) == has_tls(r)))
            return names[i];
    }
    return NULL;
}

/* Replaces the messages of libcurl and its TLS library that would mislead. */
static const char *explain(const struct request *r, CURLcode result, const char *why, char *room, size_t size) {
    const char *proxy = proxy_variable(r), *ca_file = r->part[ES_HTTP_CA_FILE];
    long number = 0;

    if (result == CURLE_SEND_FAIL_REWIND || result == CURLE_PARTIAL_FILE || result == CURLE_GOT_NOTHING ||
        (result == CURLE_RECV_ERROR && r->has_status))
        return "the server closed the connection";
    if (result == CURLE_SSL_CACERT_BADFILE && ca_file) {
        snprintf(room, size, "%.200s: %s", ca_file,
                 access(ca_file, R_OK) != 0 ? strerror(errno) : "invalid certificates");
        return room;
    }
    if (result != CURLE_COULDNT_CONNECT)
        return why;
    if (curl_easy_getinfo(r->curl, CURLINFO_OS_ERRNO, &number) == CURLE_OK && number)
        why = strerror((int)number);
    if (!proxy)
        return why;
    snprintf(room, size, "%s (%s is set, so this may concern the proxy)", why, proxy);
    return room;
}

static void report(CURLM *multi, struct request *r, CURLcode result, const char *error) {
    char room[2 * CURL_ERROR_SIZE];
    const char *why;

    put_status(r);
    if (has_wrong_scheme(multi, r, result)) {
        why = has_tls(r) ? "the server does not speak TLS; its address begins with http://"
                         : "the server speaks TLS; its address begins with https://";
        put(ES_HTTP_WRONG_SCHEME, why, strlen(why));
        return;
    }
    why = explain(r, result, *error ? error : curl_easy_strerror(result), room, sizeof room);
    if (result == CURLE_OK)
        put(ES_HTTP_COMPLETE, NULL, 0);
    else if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE)
        put(ES_HTTP_UNTRUSTED, why, strlen(why));
    else
        put(ES_HTTP_FAILED, why, strlen(why));
}

int main(void) {
    CURLM *multi;
    CURL *curl;

    signal(SIGINT, SIG_IGN); /* the tool still has requests to make after them */
    signal(SIGTERM, SIG_IGN);
    signal(SIGPIPE, SIG_IGN);
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || !(multi = curl_multi_init()) || !(curl = curl_easy_init()))
        return 1;
    for (;;) {
        struct request r = {.curl = curl};
        char error[CURL_ERROR_SIZE] = "";
        struct curl_slist *headers;

        take_request(&r);
        headers = prepare(&r, error);
        report(multi, &r, perform(multi, curl), error);
        curl_slist_free_all(headers);
        for (int i = 0; i < ES_HTTP_SEND; i++)
            free(r.part[i]);
    }
}
