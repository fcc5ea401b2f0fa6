// Runs a command of the CLI in the test's own process: starting Node costs far more than most commands.
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { execute } from '../../apps/cli/src/execute.js';
import { Shell } from '../../apps/cli/src/shell.js';

/** These work on the host, start other programs, or end only by a signal. */
const OWN_PROCESS = ['up', 'down', 'status', 'doctor', 'sim', 'upgrade', 'maintain', 'edit', 'port-forward'];
/** Benchmarks use the stack too, and must time the program that users run. */
const isTest = 'expect' in globalThis;
const startFolder = process.cwd();
let running = 0;
let runningIn: string;

/** A process has one working directory, so commands that overlap must share theirs. */
export const canRunInProcess = (words: string[], folder: string) =>
  isTest &&
  !words.slice(0, 3).some((word) => OWN_PROCESS.includes(word)) &&
  (running === 0 || runningIn === folder);

export async function runInProcess(words: string[], folder: string, env: NodeJS.ProcessEnv) {
  const streams = [new PassThrough(), new PassThrough()];
  const printed = Promise.all(streams.map(text));
  using shell = new Shell(env, new PassThrough().end(), ...streams);
  process.chdir(folder);
  runningIn = folder;
  running++;
  const code = await execute(shell, words).finally(() => --running === 0 && process.chdir(startFolder));
  for (const stream of streams) stream.end();
  const [stdout, stderr] = await printed;
  return { code, stdout, stderr };
}
