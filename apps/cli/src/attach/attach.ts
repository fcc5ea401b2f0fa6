import type { Readable } from 'node:stream';
import { type ApiClient, FOLLOW_RETRY_MS, type ProcessId } from '../api/client.js';
import { followOutput, type OutputEnd } from '../api/output-stream.js';
import { EXIT_INTERRUPTED, Failure } from '../failure.js';
import type { Shell } from '../shell.js';
import { AcknowledgingSink } from './acknowledging-sink.js';
import { AttachedProcess } from './attached-process.js';
import { assertComplete, noteEnding, sinkOf } from './output-sink.js';

/** Connects this command's streams and signals to a process until that has ended. @returns its exit code */
export async function attach(
  shell: Shell,
  drvm: string,
  pid: number,
  input: Readable | null,
): Promise<number> {
  const { api } = shell;
  const id = { drvm, pid };
  const stop = new AbortController();
  const { signal } = stop;
  const fail = (error: unknown): void => stop.abort(error);
  const process = new AttachedProcess(api, id, signal);
  const sink = new AcknowledgingSink(sinkOf(shell), (offset) => process.acknowledge(offset), fail);
  let isNotified = false;
  const onBreak = (reason: string): void => {
    if (!isNotified && shell.stderr.isTTY)
      shell.note(`drvs: connection to process ${pid} lost (${reason}); reconnecting`);
    isNotified = true;
  };

  let end: OutputEnd;
  try {
    using _ = forwardSignals(shell, api, id, signal);
    if (input !== null) process.sendInput(input).catch(fail);
    end = await followOutput(api, id, sink, {
      follow: true,
      attached: true,
      signal,
      onBreak,
    });
  } finally {
    stop.abort();
    await sink.drained().catch(async (error: unknown) => {
      await breakPipe(api, id);
      throw error;
    });
  }
  if (end.exit === null) {
    throw new Failure('StillRunning', `process ${pid} is still running, but its output stream has ended`, {
      hint: `See \`drvs ps ${drvm}\`.`,
    });
  }
  noteEnding(shell, pid, end.exit);
  assertComplete(end, end.exit.exitCode);
  return end.exit.exitCode;
}

/** The process gets SIGPIPE now, and its children at their next write. It may have ended already. */
async function breakPipe(api: ApiClient, id: ProcessId): Promise<void> {
  await Promise.allSettled([
    api.post('/drvms/{drvm}/processes/{pid}/acknowledge', { ...id, body: { offset: 0, close: true } }),
    api.post('/drvms/{drvm}/processes/{pid}/kill', { ...id, body: { signal: 'SIGPIPE' } }),
  ]);
}

function forwardSignals(shell: Shell, api: ApiClient, id: ProcessId, ended: AbortSignal): Disposable {
  const kill = (signal: string): void => {
    api
      .post('/drvms/{drvm}/processes/{pid}/kill', { ...id, body: { signal }, retryMs: FOLLOW_RETRY_MS })
      .catch((error: unknown) => {
        // The process may end, and this command with it, before the response arrives.
        if (!ended.aborted) shell.note(`drvs: ${signal} was not delivered: ${(error as Error).message}`);
      });
  };
  return shell.interrupts.take((signal, count) => {
    if (count === 1) {
      kill(signal);
      if (signal === 'SIGINT' && shell.stderr.isTTY) {
        shell.note(`\ndrvs: SIGINT sent to process ${id.pid}; ^C again kills it`);
      }
    } else if (count === 2) {
      kill('SIGKILL');
      if (shell.stderr.isTTY) shell.note(`\ndrvs: process ${id.pid} killed; ^C again exits without waiting`);
    } else shell.exit(EXIT_INTERRUPTED);
  });
}
