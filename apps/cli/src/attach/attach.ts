import type { Readable } from 'node:stream';
import { type ApiClient, FOLLOW_RETRY_MS } from '../api/client.js';
import { drvmPath } from '../api/drvm-path.js';
import { followOutput, type OutputEnd } from '../api/output-stream.js';
import { EXIT_INTERRUPTED, Failure } from '../failure.js';
import type { Shell } from '../shell.js';
import { AcknowledgingSink } from './acknowledging-sink.js';
import { AttachedProcess } from './attached-process.js';
import { assertComplete, sinkOf } from './output-sink.js';

/** Connects this command's streams and signals to a process until that has ended. @returns its exit code */
export async function attach(
  shell: Shell,
  drvm: string,
  pid: number,
  input: Readable | null,
): Promise<number> {
  const client = await shell.client();
  const path = `${drvmPath(drvm)}/processes/${pid}`;
  const stop = new AbortController();
  const { signal } = stop;
  const fail = (error: unknown): void => stop.abort(error);
  const process = new AttachedProcess(client, path, signal);
  const sink = new AcknowledgingSink(sinkOf(shell), (offset) => process.acknowledge(offset), fail);
  let isNotified = false;
  const onBreak = (reason: string): void => {
    if (!isNotified && shell.stderr.isTTY)
      shell.note(`drvs: connection to process ${pid} lost (${reason}); reconnecting`);
    isNotified = true;
  };

  let end: OutputEnd;
  try {
    using _ = forwardSignals(shell, client, path, pid, signal);
    if (input !== null) {
      await process.assertTakesInput();
      process.sendInput(input).catch(fail);
    }
    end = await followOutput(client, `${path}/output`, sink, {
      follow: true,
      attached: true,
      signal,
      onBreak,
    });
  } finally {
    stop.abort();
    await sink.drained().catch(async (error: unknown) => {
      await breakPipe(client, path);
      throw error;
    });
  }
  if (end.exit === null) {
    throw new Failure('StillRunning', `process ${pid} has not ended, but its output has`, {
      hint: `See \`drvs ps ${drvm}\`.`,
    });
  }
  if (end.exit.reason) shell.note(`drvs: process ${pid} was ended: ${end.exit.reason}`);
  assertComplete(end, end.exit.exitCode);
  return end.exit.exitCode;
}

/** The process gets SIGPIPE now, and its children at their next write. It may have ended already. */
async function breakPipe(client: ApiClient, path: string): Promise<void> {
  await Promise.allSettled([
    client.post(`${path}/acknowledge`, { offset: 0, close: true }),
    client.post(`${path}/kill`, { signal: 'SIGPIPE' }),
  ]);
}

function forwardSignals(
  shell: Shell,
  client: ApiClient,
  path: string,
  pid: number,
  ended: AbortSignal,
): Disposable {
  const kill = (signal: string): void => {
    client.post(`${path}/kill`, { signal }, { retryMs: FOLLOW_RETRY_MS }).catch((error: unknown) => {
      // The process may end, and this command with it, before the response arrives.
      if (!ended.aborted) shell.note(`drvs: ${signal} was not delivered: ${(error as Error).message}`);
    });
  };
  return shell.interrupts.take((signal, count) => {
    if (count === 1) {
      kill(signal);
      if (signal === 'SIGINT' && shell.stderr.isTTY) {
        shell.note(`\ndrvs: SIGINT sent to process ${pid}; ^C again kills it`);
      }
    } else if (count === 2) {
      kill('SIGKILL');
      if (shell.stderr.isTTY) shell.note(`\ndrvs: process ${pid} killed; ^C again leaves without waiting`);
    } else shell.exit(EXIT_INTERRUPTED);
  });
}
