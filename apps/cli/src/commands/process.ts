import { MigrationMode, type MigrationPreview, type MigrationResult, type ProcessRow } from '@drvs/contracts';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { followOutput } from '../api/output-stream.js';
import { assertComplete, noteEnding, sinkOf } from '../attach/output-sink.js';
import { Exit } from '../failure.js';
import { type Columns } from '../output/table.js';
import { formatBytes, formatInstant, formatMs } from '../quantities.js';
import type { Shell } from '../shell.js';
import { noWait } from './no-wait.js';

export function parsePid(text: string): number {
  const pid = Number(text);
  if (!/^\d+$/.test(text) || pid < 1 || !Number.isSafeInteger(pid))
    throw new InvalidArgumentError('It is not a pid.');
  return pid;
}

export function registerProcess(program: Command, shell: Shell): void {
  program
    .command('ps')
    .description('list the processes of a DRVM on all its nodes')
    .argument('<drvm>')
    .option('--ended', 'list the last 20 programs that exited instead; `drvs logs` shows their output')
    .action(async (drvm: string, { ended }: { ended?: boolean }) => {
      const rows = await shell.api.list('/drvms/{drvm}/processes', { drvm, query: { ended } });
      const hasReplicated = rows.some(({ replication }) => replication !== undefined);
      const plain = hasReplicated ? REPLICATED_COLUMNS : PROCESS_COLUMNS;
      const columns = {
        ...plain,
        ...(rows.some(({ checkpoints }) => checkpoints) && { CHECKPOINT }),
        ...(rows.some(({ pinned }) => pinned !== undefined) && { PINNED }),
      };
      shell.table(rows, 'no processes', ended ? ENDED_COLUMNS : columns);
      for (const { pid, checkpoints } of shell.isJson ? [] : rows) {
        if (!checkpoints?.held) continue;
        const kill = `drvs kill ${drvm} ${pid}`;
        shell.note(
          `drvs: process ${pid} is held: ${checkpoints.held}, so a resume could write results twice. ` +
            `\`${kill} CONT\` resumes it, and \`${kill}\` ends it.`,
        );
      }
    });

  program
    .command('kill')
    .description('send a signal to a process on any node')
    .argument('<drvm>')
    .argument('<pid>', 'the process id from `drvs ps`', parsePid)
    .argument('[signal]', 'signal name or number', 'SIGTERM')
    .action(async (drvm: string, pid: number, signal: string) => {
      const response = await shell.api.post('/drvms/{drvm}/processes/{pid}/kill', {
        drvm,
        pid,
        body: { signal },
      });
      shell.result(
        { ...response, pid, signal: response?.signal ?? signal },
        (sent) => `${sent.signal} sent to ${pid}\n`,
      );
    });

  program
    .command('migrate')
    .description('migrate a running process to another node of its DRVM')
    .argument('<drvm>')
    .argument('<pid>', 'the process id from `drvs ps`', parsePid)
    .requiredOption('--to <node>', 'the target node')
    .addOption(
      new Option(
        '--mode <mode>',
        'how memory is transferred (default: pre-copy; linux chooses by the task size)',
      ).choices(MigrationMode.options),
    )
    .option('--dry-run', 'show the estimated cost and any obstacles without migrating')
    .addOption(noWait())
    .action(
      async (
        drvm: string,
        pid: number,
        options: { to: string; mode?: MigrationMode; wait: boolean; dryRun?: boolean },
      ) => {
        const { api } = shell;
        if (options.dryRun) {
          const query = { pids: String(pid), to: options.to };
          shell.result(
            await api.get('/drvms/{drvm}/processes/migration-preview', { drvm, query }),
            renderPreview,
          );
          return;
        }
        const operation = await api.post('/drvms/{drvm}/processes/{pid}/migrate', {
          drvm,
          pid,
          body: { to: options.to, mode: options.mode },
        });
        const ended = await shell.ended(operation, options.wait);
        if (!ended) return;
        const result = ended.result as MigrationResult;
        shell.result(result, renderMigration);
        if (options.mode === 'pre-copy' && result.rounds === 1 && !shell.isJson)
          shell.note('drvs: it moved without a pre-copy');
      },
    );

  program
    .command('logs')
    .description('show the retained output of a program')
    .argument('<drvm>')
    .argument('<pid>', 'the process id from `drvs ps`', parsePid)
    .option('-f, --follow', 'stream the output until the program exits')
    .action(async (drvm: string, pid: number, options: { follow?: boolean }) => {
      const { api } = shell;
      const sink = shell.isJson ? collecting() : sinkOf(shell);
      const end = await followOutput(api, { drvm, pid }, sink, {
        follow: options.follow === true,
      });
      if (shell.isJson) {
        const { text } = sink as ReturnType<typeof collecting>;
        shell.result({ pid, stdout: text('stdout'), stderr: text('stderr'), ...end }, () => '');
      } else if (end.exit) noteEnding(shell, pid, end.exit);
      assertComplete(end);
      throw new Exit(0);
    });
}

const PROCESS_COLUMNS: Columns<ProcessRow> = {
  PID: 'pid',
  PPID: 'ppid',
  NODE: 'node',
  STATE: 'state',
  TIME: ({ cpuMs }) => formatMs(cpuMs),
  MEMORY: ({ memoryBytes }) => formatBytes(memoryBytes),
  COMMAND: 'command',
};

const PINNED = ({ pinned }: ProcessRow): string => pinned ?? '-';

function CHECKPOINT({ checkpoints, pinned }: ProcessRow): string {
  if (!checkpoints) return '-';
  const { lastAt, failure, held } = checkpoints;
  const last = lastAt === null ? 'none' : formatInstant(lastAt);
  if (held) return `${last}, held`;
  if (failure === null) return last;
  return pinned !== undefined && failure.includes(pinned)
    ? `${last}, failing`
    : `${last}, failing: ${failure}`;
}

const { COMMAND, ...BEFORE_COMMAND } = PROCESS_COLUMNS;
const REPLICATED_COLUMNS: typeof PROCESS_COLUMNS = {
  ...BEFORE_COMMAND,
  BACKUP: ({ replication }) =>
    replication?.state === 'protected' ? (replication.backupNode ?? '-') : (replication?.state ?? '-'),
  COMMAND: COMMAND!,
};

const ENDED_COLUMNS: typeof PROCESS_COLUMNS = {
  ...PROCESS_COLUMNS,
  STATE: ({ signal, exitCode }) => signal ?? `exit ${exitCode}`,
};

function renderPreview({ to, bytes, pauseMs, checks, preCopied }: MigrationPreview): string {
  const against = checks.map(({ isStop, text }) => `${isStop ? 'not possible' : 'warning'}: ${text}\n`);
  const mode = preCopied ? ` (${preCopied.length > 0 ? 'pre-copy' : 'stop-and-copy'})` : '';
  return `to ${to}: ${formatBytes(bytes)}, paused for about ${formatMs(pauseMs)}${mode}\n${against.join('')}`;
}

function renderMigration(result: MigrationResult): string {
  return (
    `process ${result.pid} moved from ${result.from} to ${result.to}: ` +
    `${result.bytes} bytes (${formatBytes(result.bytes)}), ` +
    `downtime ${result.pauseMs.toFixed(1)} ms, ${result.totalMs.toFixed(1)} ms in total\n`
  );
}

function collecting() {
  const parts: Record<'stdout' | 'stderr', Buffer[]> = { stdout: [], stderr: [] };
  return {
    async write(stream: 'stdout' | 'stderr', bytes: Buffer): Promise<void> {
      parts[stream].push(bytes);
    },
    text: (stream: 'stdout' | 'stderr'): string => Buffer.concat(parts[stream]).toString('utf8'),
  };
}
