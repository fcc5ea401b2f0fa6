import { randomUUID } from 'node:crypto';
import { PortChunk } from '@drvs/contracts';
import { DrvmLink } from '../../gateway/drvm-link.js';
import { DrvmStream } from '../../gateway/drvm-stream.js';
import { type RetryPolicy, retry } from '../../operations/retry.js';
import type { DrvmUse } from '../streams/drvm-use.js';

/** The database learns of a new primary just after its move. */
const REDIRECT_RETRY: RetryPolicy = {
  pauseMs: 50,
  maxPauseMs: 500,
  isRetryable: ({ details }) => details?.home !== undefined,
};
const REDIRECT_WITHIN_MS = 30_000;

export interface PortTarget {
  use: DrvmUse;
  port: number;
  pid?: number;
}

export interface ConnectionListener {
  onConnected(pid: number): void;
  onData(bytes: Uint8Array): Promise<void>;
  onEnd(): void;
}

/** A TCP connection to a server in a task. */
export interface TaskConnection {
  /** Resolves when the connection has closed in good order. */
  run(listener: ConnectionListener): Promise<void>;
  /** One call at a time, after `onConnected`. */
  write(bytes: Buffer, isEnd: boolean): Promise<void>;
}

/**
 * A stream outlasts a move of the primary. Where none can be opened, `port.connect` serves a guest without an agent,
 * or reports the cause.
 */
export async function connectToTask(target: PortTarget, signal: AbortSignal): Promise<TaskConnection> {
  const { use, port, pid } = target;
  const link = new DrvmLink(use, signal);
  const stream = use.drvm.isUp
    ? await DrvmStream.open(link, { kind: 'forward', port, pid, user: use.user }).catch(() => undefined)
    : undefined;
  signal.throwIfAborted();
  return stream ? overStream(stream, link) : overCalls(target, signal);
}

function overStream(stream: DrvmStream, link: DrvmLink): TaskConnection {
  const written = Promise.withResolvers<void>();
  stream.once('close', written.resolve);
  return {
    async run({ onConnected, onData, onEnd }) {
      onConnected(stream.pid ?? 0);
      for await (const bytes of stream.iterator({ destroyOnReturn: false })) {
        link.noteDownload();
        await onData(bytes);
      }
      onEnd();
      await written.promise;
      if (stream.errored) throw stream.errored;
    },
    async write(bytes, isEnd) {
      link.noteActivity();
      // `run` reports a failure.
      await new Promise((done) =>
        isEnd ? stream.end(bytes, done as () => void) : stream.write(bytes, done),
      );
      if (isEnd || stream.isClosedByTask) written.resolve();
    },
  };
}

function overCalls({ use, port, pid }: PortTarget, signal: AbortSignal): TaskConnection {
  const connection = randomUUID();
  const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
  const { primary } = use.uses;
  return {
    async run({ onConnected, onData, onEnd }) {
      const onChunk = async (params: unknown, bytes: Uint8Array): Promise<void> => {
        const chunk = PortChunk.parse(params);
        use.noteActivity();
        if (chunk.pid !== undefined) onConnected(chunk.pid);
        else if (chunk.isEnd) onEnd();
        else await onData(bytes);
      };
      // A connection through the former primary would end when a drain removes its slice.
      const params = { connection, port, pid, user: use.user, isDirect: true };
      await retry(REDIRECT_RETRY, { withinMs: REDIRECT_WITHIN_MS, signal }, () =>
        primary.call(use.row, 'port.connect', params, { ...options, onChunk }),
      );
    },
    async write(body, isEnd) {
      await primary.call(use.row, 'port.write', { connection, isEnd }, { ...options, body });
    },
  };
}
