import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import type { Attach } from '@drvs/contracts';
import { capabilitiesOf } from '@drvs/contracts';
import { parseCpu, parseDurationSeconds, parseMemoryMiB } from '@drvs/input';
import type { Command } from 'commander';
import { resolveNativeProgram } from '../api/native-program.js';
import { startProcess } from '../api/start-process.js';
import { assertFormat, isLocalFile, Uploads } from '../api/upload.js';
import { attach } from '../attach/attach.js';
import { EXIT_INTERRUPTED, Exit, Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';

/** Standard input that is read here before it is sent. */
const MAX_STDIN_BYTES = 256 * 1024 * 1024;

interface RunOptions {
  node?: string;
  detach?: boolean;
  env: Record<string, string>;
  dir: { path: string; as: string }[];
  stdin?: string;
  interactive?: boolean;
  tty?: boolean;
  name?: string;
  restart?: boolean;
  replicate?: boolean;
  checkpointEvery?: number;
  cpu?: number;
  memory?: number;
}

export function registerRun(program: Command, shell: Shell): void {
  program
    .command('run')
    .description('run a program in a DRVM; unless detached, print its output and exit with its exit code')
    .argument('<drvm>')
    .argument('<program>', 'a local file, a path inside the DRVM or, in a linux DRVM, a command')
    .argument('[args...]')
    .usage('<drvm> [options] <local-file | /path/inside | command> [args...]')
    .option('--node <node>', 'start it on this node, or in this guest (default: the DRVM chooses)')
    .option('-d, --detach', 'print its pid and return; `drvs logs` shows its output')
    .option(
      '-e, --env <K=V>',
      'set an environment variable (K alone passes its local value)',
      collectEnv(shell),
      {},
    )
    .option(
      '--dir <path>',
      'give it access to a directory of the DRVM: PATH or PATH::AS (default: /; not for linux)',
      collectDirectory,
      [],
    )
    .option(
      '--stdin <file>',
      "standard input: a local file, a file in the DRVM, or - for this command's standard input",
    )
    .option('-i, --interactive', 'stream standard input to the program; same as --stdin -')
    .option(
      '-t, --tty',
      'make the program treat its output as a terminal (line-buffered) even when redirected',
    )
    .option('--name <name>', 'its argv[0]')
    .option('--restart', 'restart it from the beginning if its node or the DRVM’s primary is lost')
    .option(
      '--replicate',
      'keep a backup on another node, where it continues if its node is lost (needs a DRVM with --replicas)',
    )
    .option('--no-replicate', 'do not, although the DRVM does so by default')
    .option(
      '--checkpoint-every <duration>',
      'in a linux DRVM: save it this often (such as 30m), and resume it if its node is lost; if files have changed since, it is held unless it has --restart',
      parseDurationSeconds,
    )
    .option(
      '--cpu <count>',
      'in a linux DRVM: wait in its job queue for this many CPUs, rounded up',
      (text) => Math.ceil(parseCpu(text)),
    )
    .option('--memory <size>', 'the same for memory, such as 400Mi; it may use no more', (text) =>
      parseMemoryMiB(text),
    )
    .action(async (drvm: string, file: string, args: string[], options: RunOptions) => {
      await run(shell, drvm, file, args, options);
    });
}

async function run(
  shell: Shell,
  drvm: string,
  file: string,
  args: string[],
  options: RunOptions,
): Promise<void> {
  const stdin = options.stdin ?? (options.interactive ? '-' : undefined);
  if (options.interactive && stdin !== '-')
    throw usage('-i and --stdin FILE both give standard input', 'Leave one of them out.');
  const { api } = shell;
  // What may be run again, or after this command has ended, needs its input as a file.
  const isStreamed =
    stdin === '-' &&
    !options.detach &&
    !options.restart &&
    options.checkpointEvery === undefined &&
    capabilitiesOf((await api.get('/drvms/{drvm}', { drvm })).dvos).streamedInput;
  const abort = new AbortController();
  let started: { pid: number; node: string };
  {
    // Nothing runs yet: ^C takes back what is under way.
    using _ = shell.interrupts.take((_signal, count) =>
      count === 1 ? abort.abort(new Exit(EXIT_INTERRUPTED)) : shell.exit(EXIT_INTERRUPTED),
    );
    await using uploads = new Uploads(api, drvm, abort.signal);
    const path = await resolveProgram(uploads, file);
    const stdinPath = stdin === undefined || isStreamed ? null : await resolveStdin(shell, uploads, stdin);
    abort.signal.throwIfAborted();
    const isCommand = path === file && (await uploads.capabilities()).nativePrograms;
    const key = randomUUID();
    started = await startProcess(shell, api, drvm, {
      program: path,
      name: options.name ?? (isCommand ? undefined : basename(file)),
      args,
      env: options.env,
      directories: options.dir.length > 0 ? options.dir : undefined,
      stdinPath,
      node: options.node ?? null,
      restart: options.restart === true ? true : undefined,
      replicate: options.replicate,
      checkpointEverySeconds: options.checkpointEvery,
      cpus: options.cpu,
      memoryMiB: options.memory,
      attach: options.detach ? undefined : attachmentOf(shell, isStreamed, options.tty === true),
      temporaryFiles: uploads.paths,
      requestKey: key,
    });
    uploads.handOver();
  }
  if (abort.signal.aborted) {
    // The signal came while it was being started: it is ended, not forgotten.
    await api.post('/drvms/{drvm}/processes/{pid}/kill', {
      drvm,
      pid: started.pid,
      body: { signal: 'SIGKILL' },
    });
    throw new Exit(EXIT_INTERRUPTED);
  }
  if (options.detach) {
    shell.result({ pid: started.pid, node: started.node }, ({ pid }) => `${pid}\n`);
    return;
  }
  if ((options.cpu ?? options.memory) !== undefined && shell.stderr.isTTY)
    shell.note(`drvs: queued; \`drvs job list ${drvm}\` shows what it waits for`);
  throw new Exit(await attach(shell, drvm, started.pid, isStreamed ? shell.stdin : null));
}

function attachmentOf(shell: Shell, isStreamed: boolean, forcesTerminal: boolean): Attach {
  const outputs = (['stdout', 'stderr'] as const).filter((stream) => forcesTerminal || shell[stream].isTTY);
  return { stdin: isStreamed, terminals: isStreamed && shell.stdin.isTTY ? ['stdin', ...outputs] : outputs };
}

/** A path inside wins when it is absolute and there; everything else is a file of this machine. */
export async function resolveProgram(uploads: Uploads, file: string): Promise<string> {
  const capabilities = await uploads.capabilities();
  const { programFormat, nativePrograms } = capabilities;
  if (nativePrograms) return resolveNativeProgram(uploads, file);
  if (await uploads.isInside(file)) return file;
  if (!(await isLocalFile(file))) {
    throw new Failure('NotFound', `there is no program ${file}, locally or inside the DRVM`, {
      hint: `Give a local ${programFormat.extension} file, or the absolute path of one inside the DRVM (\`drvs cp\` puts it there).`,
    });
  }
  await assertFormat(file, capabilities);
  return uploads.add(() => createReadStream(file), programFormat.extension);
}

export async function resolveStdin(shell: Shell, uploads: Uploads, file: string): Promise<string> {
  if (file === '-') {
    const bytes = await shell.readStdin(MAX_STDIN_BYTES);
    return uploads.add(() => bytes, '.stdin');
  }
  if (await uploads.isInside(file)) return file;
  if (!(await isLocalFile(file)))
    throw new Failure('NotFound', `there is no file ${file}, locally or inside the DRVM`);
  return uploads.add(() => createReadStream(file), '.stdin');
}

export const collectEnv =
  (shell: Shell) =>
  (word: string, all: Record<string, string>): Record<string, string> => {
    const at = word.indexOf('=');
    if (at === 0 || word === '') throw usage(`"${word}" is not a variable`, 'Write --env NAME=value.');
    if (at > 0) return { ...all, [word.slice(0, at)]: word.slice(at + 1) };
    const value = shell.env[word];
    return value === undefined ? all : { ...all, [word]: value };
  };

export function collectDirectory(
  word: string,
  all: { path: string; as: string }[],
): { path: string; as: string }[] {
  const at = word.indexOf('::');
  const path = at < 0 ? word : word.slice(0, at);
  const as = at < 0 ? word : word.slice(at + 2);
  if (!path.startsWith('/') || as === '') {
    throw usage(`"${word}" is not a directory of the DRVM`, 'Write --dir /data or --dir /data::/input.');
  }
  return [...all, { path, as }];
}
