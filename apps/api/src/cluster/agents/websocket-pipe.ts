import type { FramePipe } from '@drvs/contracts';
import type { WebSocket } from 'ws';

/** A WebSocket as a pipe of frames: one binary message each. Text messages are garbage and end it. */
export function websocketPipe(socket: WebSocket): FramePipe {
  let closed = false;
  const pipe: FramePipe = {
    onFrame: null,
    onClose: null,
    send: (frame) => {
      if (!closed) socket.send(frame, { binary: true });
    },
    close: (reason) => {
      if (closed) return;
      closed = true;
      // A close frame carries at most 123 bytes of reason (RFC 6455, 5.5.1).
      socket.close(1000, Buffer.from(reason ?? '').subarray(0, 100));
    },
  };
  const gone = (reason: string) => {
    closed = true;
    const { onClose } = pipe;
    pipe.onClose = null;
    onClose?.(reason);
  };
  socket.on('message', (data: Buffer, isBinary: boolean) => {
    if (!isBinary) {
      socket.close(1003, 'binary frames only');
      gone('a text message was received');
      return;
    }
    replaceInvalidText(data);
    pipe.onFrame?.(new Uint8Array(data.buffer, data.byteOffset, data.length));
  });
  socket.on('close', (code, reason) => gone(reason.toString() || `the connection was closed (${code})`));
  socket.on('error', (error) => gone(error.message));
  return pipe;
}

/** An escaped backslash and a surrogate pair are matched only to be skipped. */
const ESCAPES = /\\\\|\\ud[89ab]..\\ud[c-f]..|\\u(0000|d[89a-f]..)/gi;

/**
 * Agents pass on text from guests and firmware. PostgreSQL rejects NUL and unpaired surrogates, and heartbeats are
 * written in batches, so one such character would lose the reports of many nodes. Each becomes U+FFFD, in place.
 */
function replaceInvalidText(frame: Buffer): void {
  if (frame.length < 4) return;
  const header = frame.subarray(4, 4 + frame.readUInt32BE(0));
  if (!header.includes('\\u')) return;
  for (const match of header.toString('latin1').matchAll(ESCAPES)) {
    if (match[1]) header.write('\\ufffd', match.index, 'latin1');
  }
}
