/*
 * drvs-init, pid 1 of every task: one thread around poll(2), holding only descriptors that CRIU can save.
 *
 *   primary == link.c == init.c -+- command.c   starts, signals and reaps the command
 *                                +- streams.c   its pipes and terminal -- caller.c == the `on` that started the task
 *                                +- channels.c  forwarded TCP connections, and requests of guest commands
 */
#pragma once
#include "base.h"

typedef struct {
  uint32_t flags, rows, columns;
  /* Of the `on` that started the task; port 0 if there is none. */
  uint16_t caller_port;
  char *caller_address, *caller_token;
  char *directory, **arguments, **environment;
} Command;

/* init.c */
void init_receive(uint8_t type, uint32_t argument, const uint8_t *body, size_t length);
void init_join_epoch(void);

/* link.c */
void link_watch(void);
bool link_has_room(void);
bool link_is_down(void);
void link_send(uint8_t type, uint32_t argument, const void *body, size_t length);
void link_send_word(uint8_t type, uint32_t argument, uint32_t word);

/* command.c */
void command_open(void);
void command_watch(void);
void command_start(const uint8_t *body, size_t length);
bool command_is_started(void);
/* That of wait(2), or -1 until it has ended. */
int command_status(void);
void command_signal(int number);
void command_hang_up(void);
void command_report_again(void);

/* step-memory.c */
void step_memory_start(void);
void step_memory_watch(void);

/* execute.c */
bool command_parse(Command *command, const uint8_t *body, size_t length);
_Noreturn void execute(Command *command, const int streams[STREAMS], int report_fd);

/* streams.c */
bool streams_open(const Command *command, int child_fds[STREAMS]);
void streams_watch(void);
void streams_add_input(const uint8_t *bytes, size_t length);
void streams_end_input(void);
bool streams_want_input(void);
uint64_t streams_input_offset(void);
void streams_add_credit(int stream, int64_t bytes);
void streams_reset_credit(void);
void streams_close_output(int stream);
void streams_resize(uint32_t rows, uint32_t columns);
void streams_hang_up(void);
bool streams_drain(void);
bool streams_have_open_pipe(void);

/* caller.c */
void caller_open(const Command *command);
void caller_watch(void);
bool caller_exists(void);
bool caller_is_closed(void);
size_t caller_room(int stream);
void caller_send(int stream, const uint8_t *bytes, size_t length);
bool caller_finish(void);
void caller_close(void);
bool caller_fetch_command(const Command *command, Buffer *body);

/* channels.c */
void channels_open(void);
void channels_watch(void);
void channels_receive(uint8_t type, uint32_t id, const uint8_t *body, size_t length);
/* After the command's end. Returns whether its TCP connections have nothing more to deliver. */
bool channels_drain(void);
void channels_close_all(void);
