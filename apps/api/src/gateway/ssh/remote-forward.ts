import { LoginFrame } from '@drvs/contracts';
import type { DrvmStream } from '../drvm-stream.js';
import type { Destination } from './destination.js';
import { loginFrames } from './login-frames.js';

/** Longer than any line of libs/dvos/native/login-forward.c. */
const MAX_LINE_LENGTH = 32;

/** `ssh -R`: a port on the localhost of the connection's task. `ssh -A`: a Unix socket there. */
export interface RemoteForward {
  readonly port: number;
  /** `pickUp` is the local port at which the connection waits. */
  readonly connections: AsyncIterable<{ pickUp: number; origin: number }>;
  close(): void;
}

async function* numberLines(stream: DrvmStream): AsyncGenerator<number[]> {
  let rest = '';
  for await (const { type, body } of loginFrames(stream)) {
    if (type === LoginFrame.exit || rest.length > MAX_LINE_LENGTH) return;
    if (type !== LoginFrame.stdout) continue;
    const lines = (rest + body.toString()).split('\n');
    rest = lines.pop()!;
    for (const line of lines) yield line.split(' ').map(Number);
  }
}

/** @param wanted a port, 0 for any, or the path of a socket. @throws Error if it is in use */
export async function listenAt(destination: Destination, wanted: number | string): Promise<RemoteForward> {
  const { link } = destination;
  link.noteActivity();
  await link.wake();
  const env = { SHELL: '/.drvs/bin/drvs-login' };
  const stream = await destination.openSession({ command: String(wanted), env });
  const lines = numberLines(stream);
  const [port] = (await lines.next()).value ?? [];
  // A login task from before 0.6.0 takes a path for any port.
  if (port === undefined || (typeof wanted === 'string' ? port !== 0 : !port)) {
    stream.destroy();
    throw new Error(`port ${wanted} cannot be forwarded`);
  }
  async function* connections(): RemoteForward['connections'] {
    for await (const [pickUp = 0, origin = 0] of lines) yield { pickUp, origin };
  }
  return { port, connections: connections(), close: () => stream.destroy() };
}
