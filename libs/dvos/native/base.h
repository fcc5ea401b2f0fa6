/* What init and the guest commands share. */
#pragma once
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "protocol.h"

/* Sent to init with the pid of a helper process, which init then kills when the command ends. */
#define SIGHELPER SIGRTMIN
/* Sent to init when a step with a memory limit starts. */
#define SIGSTEP_MEMORY (SIGRTMIN + 1)

/* step-memory.c. Tells the process that waits for a rank why that is about to be killed. */
void step_memory_mark(pid_t parent);

/* activation.c. Activates the DRVM's own software environment for a program that is about to be executed. */
void activate_environment(const char *program);

/* buffer.c: a queue of bytes that grows as needed. Its user limits the size. */
typedef struct {
  uint8_t *memory;
  size_t start, length, capacity;
} Buffer;
uint8_t *buffer_data(const Buffer *buffer);
uint8_t *buffer_reserve(Buffer *buffer, size_t length);
void buffer_append(Buffer *buffer, const void *bytes, size_t length);
void buffer_append_word(Buffer *buffer, uint32_t word);
void buffer_append_string(Buffer *buffer, const char *text);
void buffer_drop(Buffer *buffer, size_t length);
void buffer_free(Buffer *buffer);
ssize_t buffer_read(Buffer *buffer, int fd);
ssize_t buffer_write(Buffer *buffer, int fd);
uint32_t word_at(const uint8_t *bytes, size_t index);

/* loop.c: each round, every part says what it waits for, and loop_wait calls back those that are ready. */
typedef void Callback(void *context);
void loop_watch(int fd, short events, Callback *callback, void *context);
void loop_wake_at(int64_t time_ms);
void loop_wait(void);
void loop_reset(void);
int64_t now_ms(void);

/* system.c */
enum { EXIT_OWN_FAILURE = 125 };
/* From SIGTERM to SIGKILL for the processes of a job, as in Slurm's default. */
enum { KILL_WAIT_MS = 30000 };
_Noreturn void fail(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool is_transient(ssize_t result);
void close_fd(int *fd);
/* A file of /proc/PID, or "". The text lasts until the next call of any of these three. */
const char *read_proc(pid_t pid, const char *file);
/* What follows the name in /proc/PID/stat, or "". */
const char *stat_fields(pid_t pid);
pid_t parent_of(pid_t pid);
int open_signal_fd(const int *signals);
const char *link_path(void);
socklen_t request_address(struct sockaddr_un *address);
int tcp_connect(const char *address, uint16_t port);
int socket_error(int fd);
void tcp_keep_alive(int fd);

int init_main(void);
int guest_main(const char *device);
int on_main(char **arguments);
int remote_shell_main(char **arguments);
int query_main(const char *name, char **arguments);
int slurm_main(const char *name, char **arguments);
int actions_main(char **words);
int container_command_main(char **command);
int login_server_main(void);
int login_forward_main(const char *port);
int login_client_main(char **variables);
int tunnel_main(char **arguments);
