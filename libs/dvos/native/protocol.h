/* The protocol between init and the primary. libs/dvos/src/supervisor/init/ is the other side. */
#pragma once

enum { PROTOCOL_VERSION = 1, HEADER_BYTES = 8, MAX_DATA_BYTES = 64 * 1024 };

/* A frame is a type (1 byte), the body's length (3), an argument (4) and the body. Numbers are big-endian. */
enum FrameType {
  /* type               argument        body */
  FRAME_HELLO = 1,   /* version         epoch, frames received, bytes of output acknowledged (8) */
  FRAME_WELCOME,     /* epoch           frames received */
  FRAME_ACK,         /* frames received */
  FRAME_DETACH,
  FRAME_START = 16,  /*                 a command (see command_parse) */
  FRAME_SIGNAL,      /* signal, plus one of the SIGNAL_ targets */
  FRAME_RESIZE,      /*                 rows, columns */
  FRAME_HANG_UP,
  FRAME_RELEASE,
  FRAME_STATUS,      /* is started      bytes of input so far (8) */
  FRAME_STOPPED,     /* is stopped */
  FRAME_EXIT,        /* wait status */
  FRAME_EXECUTED,    /* errno, or 0 */
  FRAME_OPEN = 32,   /* channel         from the primary: port, address */
  FRAME_OPENED,      /* channel */
  FRAME_DATA,        /* channel         bytes */
  FRAME_CREDIT,      /* channel         further bytes that may be sent */
  FRAME_END,         /* channel         (the sender has no more data) */
  FRAME_CLOSE,       /* channel         (the sender has dropped the channel) */
};

/* Channels 0 to 2 are the standard streams. Above them, the primary opens odd numbers and init even ones. */
enum { STDIN, STDOUT, STDERR, STREAMS };

/* In place of the command's process group. After SIGTERM to all, the others may outlive the command until SIGKILL. */
enum { SIGNAL_COMMAND = 256, SIGNAL_ALL = 512 };

/* A command's flags. Bits 0 to 2 say which streams are terminals. */
enum { HAS_STDIN = 8, IS_CONSOLE = 16, IS_PIPED_CONSOLE = 32, IS_SSH_STEP = 64 };

/*
 * A task that `on` started connects to it once for each standard stream, once for control and once for the command.
 * Each connection begins with the token and its own number. `on` sends single bytes for control: a signal's number,
 * or CONTROL_CLOSE plus an output stream that it has finished with. CONTROL_RESIZE is followed by a `struct winsize`.
 */
enum { CALLER_CONTROL = STREAMS, CALLER_COMMAND, CALLER_CONNECTIONS };
enum { TOKEN_BYTES = 32, CONTROL_CLOSE = 128, CONTROL_RESIZE = 192 };
