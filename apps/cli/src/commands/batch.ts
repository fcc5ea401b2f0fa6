import { randomUUID } from 'node:crypto';
import { basename } from 'node:path';
import type { ExitStatus, ProcessRow } from '@drvs/contracts';
import { type Command, InvalidArgumentError } from 'commander';
import { followOutput } from '../api/output-stream.js';
import { Uploads } from '../api/upload.js';
import { assertComplete, sinkOf } from '../attach/output-sink.js';
import { Exit, Failure, usage } from '../failure.js';
import { type Columns } from '../output/table.js';
import { formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';
import { collectEnv, resolveProgram, resolveStdin } from './run.js';

/** Submissions under way at a time. */
const PARALLEL = 16;
/** Of a file of arguments. */
const MAX_EACH_BYTES = 64 * 1024 * 1024;

interface SubmitOptions {
  node?: string;
  env: Record<string, string>;
  stdin?: string;
  each?: boolean;
}

function parseJob(text: string): number {
  const job = Number(text);
  if (!/^\d+$/.test(text) || job < 1) throw new InvalidArgumentError('It is not a job number.');
  return job;
}

/** Jobs of DRVMs whose DVOS is `batch`: they are its processes. */
export function registerBatch(program: Command, shell: Shell): void {
  const batch = program.command('batch').description('manage the jobs of a DRVM created with --dvos batch');

  batch
    .command('submit')
    .description('queue a program to run when capacity is free, and print the job number')
    .argument('<drvm>')
    .argument('<program>', 'a local .wasm file, or a path inside the DRVM')
    .argument('[args...]')
    .usage('<drvm> [options] <program.wasm | /path/inside> [args...]')
    .option('--node <node>', 'run only on this node (default: any node with free capacity)')
    .option(
      '-e, --env <K=V>',
      'set an environment variable (K alone passes its local value)',
      collectEnv(shell),
      {},
    )
    .option('--stdin <file>', 'standard input: a local file or an object in the DRVM')
    .option('--each', 'submit one job per line of standard input, appending its words to the arguments')
    .action(async (drvm: string, file: string, args: string[], options: SubmitOptions) => {
      if (options.each && options.stdin === '-')
        throw usage(
          "standard input cannot supply both the job list and the jobs' input",
          'Leave out --stdin -.',
        );
      const { api } = shell;
      await using uploads = new Uploads(api, drvm);
      const path = await resolveProgram(uploads, file);
      const stdinPath =
        options.stdin === undefined ? null : await resolveStdin(shell, uploads, options.stdin);
      const lines = options.each
        ? (await shell.readStdin(MAX_EACH_BYTES))
            .toString()
            .split('\n')
            .filter((line) => line.trim() !== '')
        : [''];
      const jobs: number[] = [];
      const uploaded = uploads.paths;
      const last = lines.length - 1;
      const submit = async (line: string, at: number): Promise<void> => {
        const key = randomUUID();
        const more = line.split(/\s+/).filter((word) => word !== '');
        const request = {
          program: path,
          name: basename(file),
          args: [...args, ...more],
          env: options.env,
          stdinPath,
          temporaryFiles: at === last ? uploaded : undefined,
        };
        const { pid } = await api.post('/drvms/{drvm}/processes', {
          drvm,
          body: { ...request, node: options.node ?? null, requestKey: key },
          idempotencyKey: key,
        });
        jobs[at] = pid;
        uploads.handOver();
      };
      for (let at = 0; at < last; at += PARALLEL)
        await Promise.all(
          lines.slice(at, Math.min(last, at + PARALLEL)).map((line, offset) => submit(line, at + offset)),
        );
      // After all others, or the uploads could be removed before the rest is queued.
      if (last >= 0) await submit(lines[last]!, last);
      shell.result({ jobs }, () => jobs.map((job) => `${job}\n`).join(''));
    });

  batch
    .command('list')
    .alias('ls')
    .description('list queued and running jobs')
    .argument('<drvm>')
    .action(async (drvm: string) => {
      const rows = await shell.api.list('/drvms/{drvm}/processes', { drvm });
      shell.table(rows, 'no jobs', JOB_COLUMNS);
    });

  batch
    .command('get')
    .description('wait for a job, print its output and exit with its exit code')
    .argument('<drvm>')
    .argument('<job>', 'the job number', parseJob)
    .action(async (drvm: string, job: number) => {
      const end = await followOutput(shell.api, { drvm, pid: job }, sinkOf(shell), { follow: true });
      const exitCode = exitCodeOf(shell, job, end.exit);
      assertComplete(end, exitCode);
      throw new Exit(exitCode);
    });
}

function exitCodeOf(shell: Shell, job: number, exit: ExitStatus | null): number {
  if (exit === null)
    throw new Failure('StillRunning', `job ${job} is still running, but its output stream has ended`);
  if (exit.reason) shell.note(`drvs: job ${job} was terminated: ${exit.reason}`);
  return exit.exitCode;
}

const JOB_COLUMNS: Columns<ProcessRow> = {
  JOB: 'pid',
  NODE: ({ node }) => node || '-',
  STATE: ({ state }) => (state === 'starting' ? 'queued' : state),
  SINCE: ({ startedAt }) => formatMs(Date.now() - Date.parse(startedAt)),
  COMMAND: 'command',
};
