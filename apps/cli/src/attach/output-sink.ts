/** A program's output on this command's own streams. */
import { fstatSync, writeFileSync } from 'node:fs';
import type { ExitStatus } from '@drvs/contracts';
import type { OutputEnd, OutputSink } from '../api/output-stream.js';
import { Exit, Failure } from '../failure.js';
import type { Shell } from '../shell.js';

const EXIT_BROKEN_PIPE = 141;

/** Each write resolves when the system has the bytes, which keeps the order of two streams that share a pipe. */
export function sinkOf(shell: Shell): {
  write(stream: Parameters<OutputSink['write']>[0], bytes: Buffer): Promise<void>;
} {
  const writers = { stdout: writerOf(shell.stdout), stderr: writerOf(shell.stderr) };
  return {
    write: (stream, bytes) =>
      writers[stream](bytes).catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'EPIPE' || error.code === 'ECONNRESET') throw new Exit(EXIT_BROKEN_PIPE);
        throw new Failure('OutputLost', `${stream} cannot be written: ${error.message}`, {
          hint: 'The output is incomplete. Free some disk space, or redirect it elsewhere.',
        });
      }),
  };
}

function writerOf(stream: NodeJS.WriteStream & { fd?: number }): (bytes: Buffer) => Promise<void> {
  const { fd } = stream;
  // Errors reach the callback of the write that caused them.
  stream.removeAllListeners('error').on('error', () => undefined);
  // Node's stream for a file ignores a short write, as on a disk that has just filled up.
  if (fd !== undefined && fstatSync(fd).isFile()) return async (bytes) => writeFileSync(fd, bytes);
  return (bytes) =>
    new Promise(
      (resolve, reject) => void stream.write(bytes, (error) => (error ? reject(error) : resolve())),
    );
}

/** Says why the DVOS has ended a program, or a process of it. */
export function noteEnding(shell: Shell, pid: number, { reason, signal, exitCode }: ExitStatus): void {
  if (!reason) return;
  const how = signal === null && exitCode < 128 ? `exited with ${exitCode}` : 'was terminated';
  shell.note(`drvs: process ${pid} ${how}: ${reason}`);
}

/** @throws Failure OutputLost, with `exitCode` unless that is 0 */
export function assertComplete({ lost, nextOffset, isMixed }: OutputEnd, exitCode = 0): void {
  if (isMixed)
    throw new Failure('OutputLost', 'the standard output that was printed here includes text of a lost run', {
      hint: 'Read the output without that text with `drvs logs`.',
      exitCode: exitCode || undefined,
    });
  if (lost === 0) return;
  throw new Failure('OutputLost', `${lost} of ${nextOffset} bytes of output are no longer kept`, {
    hint: 'A linux or vm DRVM keeps all output of a detached run until it is deleted. Otherwise a DRVM keeps up to the last 8 MiB of a program, and the first 1 MiB of a batch job.',
    details: { lost },
    exitCode: exitCode || undefined,
  });
}
