import { type BackupView, type OperationView, RESTORE_UNDO_DAYS } from '@drvs/contracts';
import { parseCpu, parseDiskGiB, parseMemoryMiB, parseWholeNumber } from '@drvs/input';
import type { Command } from 'commander';
import { bodyOf, Exit, Failure, usage } from '../failure.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';
import { registerBackupSettings } from './backup-settings.js';
import { registerFinalBackups } from './final-backups.js';
import { noWait } from './no-wait.js';
import { parseNodes } from './placement-options.js';
import { noteWarnings } from './warnings.js';

const ID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
const WHICH = 'a backup id, or a DRVM name for its newest backup';

interface RestoreOptions {
  as?: string;
  into?: string;
  lost?: boolean;
  tenant?: string;
  image?: string;
  cpu?: number;
  memory?: number;
  disk?: number;
  nodes?: number | string[];
  replicas?: number;
  yes?: boolean;
  wait: boolean;
}

export function registerBackup(program: Command, shell: Shell): void {
  const backup = program.command('backup').description('back up and restore DRVMs and the control plane');
  registerCreate(backup, shell);

  backup
    .command('list')
    .alias('ls')
    .description('list backups, newest first')
    .argument('[drvm]')
    .action(async (drvm?: string) => {
      showBackups(shell, await shell.api.list('/backups', { query: { drvm } }));
    });

  backup
    .command('verify')
    .description('read backups in full and check their hashes; exit 1 if one is damaged')
    .argument('[backup]', `${WHICH}; default: all backups`)
    .addOption(noWait())
    .action(async (which: string | undefined, { wait }: { wait: boolean }) => {
      const { api } = shell;
      const start = ({ id }: BackupView) => api.post('/backups/{id}/verify', { id });
      if (which !== undefined) {
        const found = await findBackup(shell, which);
        if (await shell.ended(await start(found), wait))
          shell.result(await findBackup(shell, found.id), ({ id }) => `${id} is intact\n`);
        return;
      }
      requireWait(wait);
      const all = await api.list('/backups');
      const { failed } = await forEach(shell, all, subjectOf, async (each) =>
        shell.follow(await start(each)),
      );
      showBackups(shell, await api.list('/backups'));
      if (failed) throw new Exit(1);
    });

  registerRestore(backup, shell);
  registerFinalBackups(backup, shell);

  backup
    .command('delete')
    .description('delete a backup and free its space')
    .argument('<id>')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action(async (id: string, { yes, wait }: { yes?: boolean; wait: boolean }) => {
      await shell.confirm(`Delete the backup ${id}?`, yes);
      const ended = await shell.ended(await shell.api.delete('/backups/{id}', { id }), wait);
      if (ended) shell.result(ended.result, () => `${id} is deleted\n`);
    });

  backup
    .command('prune')
    .description("apply the schedule's retention policy now")
    .addOption(noWait())
    .action(async ({ wait }: { wait: boolean }) => {
      const ended = await shell.ended(await shell.api.post('/backups/prune'), wait);
      if (ended)
        shell.result(ended.result as { removed: string[] }, ({ removed }) => `${removed.length} removed\n`);
    });

  registerBackupSettings(backup, shell);
}

function registerCreate(backup: Command, shell: Shell): void {
  backup
    .command('create')
    .description('back up a DRVM, running or stopped, or the control plane')
    .argument('[drvm]')
    .option(
      '--control-plane',
      'back up the database and the secret: users, departments, nodes and DRVM definitions',
    )
    .option('--all', 'back up every DRVM you can see and, for a supra-administrator, the control plane')
    .option('--verify', 'verify the backup afterwards')
    .addOption(noWait())
    .action(
      async (
        drvm: string | undefined,
        {
          all,
          controlPlane,
          verify,
          wait,
        }: { all?: boolean; controlPlane?: boolean; verify?: boolean; wait: boolean },
      ) => {
        if ([drvm, all, controlPlane].filter(Boolean).length !== 1)
          throw usage('name one DRVM, --control-plane or --all', 'For instance: drvs backup create aula');
        const { api } = shell;
        const start = (id?: string) =>
          api.post('/backups', { body: { drvm: id, controlPlane: id === undefined, verify } });
        if (!all) {
          const ended = await shell.ended(await start(drvm), wait);
          if (ended) shell.result(await created(shell, ended), ({ id }) => `${id}\n`);
          return;
        }
        requireWait(wait);
        const subjects: { id?: string; name: string }[] = await api.list('/drvms');
        if ((await api.get('/auth/me')).role === 'supra-admin') subjects.push({ name: 'control plane' });
        const { done, failed } = await forEach(
          shell,
          subjects,
          ({ name }) => name,
          async ({ id }) => created(shell, await followWhenFree(shell, () => start(id))),
        );
        showBackups(shell, done);
        if (failed) throw new Exit(1);
      },
    );
}

function registerRestore(backup: Command, shell: Shell): void {
  backup
    .command('restore')
    .description('restore a DRVM in place, which terminates its programs, or as a new DRVM')
    .argument('[backup]', WHICH)
    .option('--as <name>', 'restore as a new DRVM with this name')
    .option('--into <drvm>', 'replace the files of this DRVM instead of the original')
    .option('--lost', 'restore only the DRVMs whose storage is lost, each from its newest backup')
    .option('--tenant <department>', 'the department of the new DRVM')
    .option('--image <image>', 'the image of the new DRVM, instead of the one in the backup')
    .option('--cpu <vcpus>', 'vCPUs of the new DRVM', (text) => parseCpu(text))
    .option('--memory <size>', 'memory of the new DRVM', (text) => parseMemoryMiB(text))
    .option('--disk <size>', 'disk size of the new DRVM', (text) => parseDiskGiB(text))
    .option('--nodes <nodes>', 'nodes of the new DRVM: a count or a list of names', parseNodes)
    .option('--replicas <nodes>', 'replica count of the new DRVM', parseWholeNumber)
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action(async (which: string | undefined, { lost, yes, wait, ...options }: RestoreOptions) => {
      if (lost && which === undefined && Object.keys(options).length === 0) {
        requireWait(wait);
        return restoreLost(shell);
      }
      if (which === undefined)
        throw usage('name a backup or a DRVM, or give --lost alone', 'See `drvs backup list`.');
      const { as: name, memory: memoryMiB, disk: diskGiB, ...rest } = options;
      const { id, drvm, createdAt } = await findBackup(shell, which);
      if (name === undefined && drvm !== null)
        await shell.confirm(
          lost
            ? `Restore ${rest.into ?? drvm} to ${createdAt} if its storage is lost?`
            : `Restore ${rest.into ?? drvm} to ${createdAt}? Its programs are terminated, and its present files are replaced. They stay in a backup for ${RESTORE_UNDO_DAYS} days.`,
          yes,
        );
      const body = { ...rest, name, memoryMiB, diskGiB, ifLost: lost, ifNewest: id !== which.toLowerCase() };
      const ended = await shell.ended(await shell.api.post('/backups/{id}/restore', { id, body }), wait);
      if (!ended) return;
      noteWarnings(shell, ended.result);
      shell.result({ ...(ended.result as Restored), createdAt }, describeRestored);
    });
}

interface Restored {
  drvm: string;
  backup: string;
  createdAt: string;
  isRestored: boolean;
  trouble?: string;
  /** That was put back into the storage pool. */
  image?: string;
  /** The backup of the files that were replaced. */
  undo?: { backup: string; keptUntil: string };
}

function describeRestored({ drvm, backup, createdAt, isRestored, trouble, image, undo }: Restored): string {
  const howToUndo = undo
    ? `  To undo this, until ${undo.keptUntil.slice(0, 16)}Z: drvs backup restore ${undo.backup}\n`
    : '';
  if (isRestored) return `${drvm} is restored from ${backup} of ${createdAt}\n${howToUndo}`;
  if (image) return `${drvm} has its files, and its image is restored\n`;
  if (!trouble) return `${drvm} has its files and is unchanged\n`;
  return `${drvm} was left as it is, but is degraded: ${trouble}
  To get single files back, run \`drvs backup restore ${backup} --as NAME\`, and copy them with \`drvs cp\`.\n`;
}

async function restoreLost(shell: Shell): Promise<void> {
  const { api } = shell;
  const drvms = await api.list('/drvms');
  const backups = await api.list('/backups', { query: { kind: 'drvm' } });
  const suspects = drvms.filter(({ state }) => state !== 'running');
  const { done, failed } = await forEach(
    shell,
    suspects,
    ({ name }) => name,
    async (drvm) => {
      // Also when it is damaged: going back further is the user's decision.
      const newest = backups.find(({ drvmId, replacedBy }) => drvmId === drvm.id && !replacedBy);
      if (newest === undefined)
        throw new Failure(
          'NotFound',
          `it has no backup, and is ${drvm.state}${drvm.detail && `: ${drvm.detail}`}`,
        );
      const { result } = await followWhenFree(shell, () =>
        shell.api.post('/backups/{id}/restore', { id: newest.id, body: { ifLost: true, ifNewest: true } }),
      );
      noteWarnings(shell, result);
      return { ...(result as Restored), createdAt: newest.createdAt };
    },
  );
  shell.result(done, () => done.map(describeRestored).join('') || 'nothing was restored\n');
  const unknown = backups.filter(
    ({ drvmId, isForeign }) => !isForeign && !drvms.some(({ id }) => id === drvmId),
  );
  for (const name of new Set(unknown.map(subjectOf)))
    shell.note(
      `${name} has a backup, but was deleted or is newer than the database: drvs backup restore ${name}`,
    );
  if (failed) throw new Exit(1);
}

/**
 * By name it is the newest, also when that is damaged: going back further is the user's decision.
 * A backup of the files that a restore has replaced is found only by its id.
 */
async function findBackup(shell: Shell, which: string): Promise<BackupView> {
  const { api } = shell;
  const found = await api.list('/backups', { query: { drvm: which } });
  if (found.length === 0 && ID.test(which)) return api.get('/backups/{id}', { id: which });
  if (found.length === 0)
    throw new Failure('NotFound', `there is no backup of ${which}`, { hint: 'See `drvs backup list`.' });
  const own = found.some(({ isForeign }) => !isForeign) ? found.filter(({ isForeign }) => !isForeign) : found;
  const names = [...new Set(own.map(subjectOf))];
  const newest = own.find(({ replacedBy }) => !replacedBy);
  if (names.length === 1 && newest) return newest;
  if (names.length === 1)
    throw new Failure('NotFound', `${which} only has backups of files that a restore replaced`, {
      hint: `Name one by its id, such as ${own[0]!.id}.`,
    });
  throw new Failure('InvalidInput', `several departments have backups of ${which}`, {
    hint: `Name one: ${names.join(', ')}.`,
  });
}

/** Waits for the operations that are in the way, such as the restart that the cluster tries by itself. */
async function followWhenFree(shell: Shell, start: () => Promise<OperationView>): Promise<OperationView> {
  for (let awaited: unknown; ;) {
    try {
      return await shell.follow(await start());
    } catch (error) {
      const { code, details } = bodyOf(error);
      if (
        code !== 'OperationUnderWay' ||
        typeof details?.operation !== 'string' ||
        details.operation === awaited
      )
        throw error;
      awaited = details.operation;
      await shell.api.wait(details.operation, {});
    }
  }
}

/** One after another. A failure is reported, and does not keep the rest from being done. */
async function forEach<T, R>(
  shell: Shell,
  items: readonly T[],
  nameOf: (item: T) => string,
  work: (item: T) => Promise<R>,
): Promise<{ done: R[]; failed: boolean }> {
  const done: R[] = [];
  for (const item of items) {
    try {
      done.push(await work(item));
    } catch (error) {
      const { code, message, hint } = bodyOf(error);
      const text = `${nameOf(item)}: ${message}`;
      shell.note(
        shell.isJson
          ? JSON.stringify({ code, message: text, hint })
          : `error: ${text}${hint ? `\nhint:  ${hint}` : ''}`,
      );
    }
  }
  return { done, failed: done.length < items.length };
}

function requireWait(wait: boolean): void {
  if (!wait) throw usage('--no-wait is for a single backup');
}

const subjectOf = ({ tenant, drvm }: BackupView): string =>
  drvm === null ? 'control plane' : `${tenant}~${drvm}`;

function originOf({ isForeign, isScheduled, replacedBy, keptUntil }: BackupView): string {
  if (isForeign) return 'other cluster';
  if (replacedBy) return 'before restore';
  if (keptUntil) return 'before deletion';
  return isScheduled ? 'schedule' : 'manual';
}

function showBackups(shell: Shell, backups: readonly BackupView[]): void {
  shell.table(backups, 'no backups; create one with `drvs backup create DRVM`', {
    ID: 'id',
    OF: subjectOf,
    CREATED: ({ createdAt }) => `${createdAt.slice(0, 19)}Z`,
    FILES: 'files',
    SIZE: ({ bytes }) => formatBytes(bytes),
    STATE: 'state',
    ORIGIN: originOf,
    READ: ({ bytes, readBytes = bytes }) => formatBytes(readBytes),
    'KEPT UNTIL': ({ keptUntil }) => (keptUntil ? `${keptUntil.slice(0, 16)}Z` : ''),
  });
}

/** The backup that an operation has made, after its warnings. */
function created(shell: Shell, operation: { id: string; result?: unknown }): Promise<BackupView> {
  noteWarnings(shell, operation.result);
  return findBackup(shell, operation.id);
}
