/** The backup of a `linux` DRVM, which builds on its previous backup and outlasts the maintenance of its nodes. */
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, type ErrorCode, messageOf, msg, OpenForWriting } from '@drvs/contracts';
import { peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { isPresent } from '../../platform/resources/parking.js';
import type { BackupCatalog } from '../repository/backup-catalog.js';
import { writeChanges } from '../repository/incremental/write-changes.js';
import type { Restic } from '../repository/restic.js';
import { UnreadableSnapshot } from '../repository/snapshot-streams.js';
import type { About, Manifest } from '../repository/stored-backup.js';
import type { BackupStep } from './backup-step.js';
import { ChangeExport, type Reconnect } from './change-export.js';
import { type Warn } from './drvm-archive.js';

const RECONNECT_EVERY_MS = 1_000;
/** Long enough for a server to reboot. */
const MAX_OUTAGE_MS = 20 * 60_000;
/** A container that is starting, stopping or removed refuses with these codes. So does a broken pool, so they get few attempts. */
const REFUSALS: readonly ErrorCode[] = ['StateConflict', 'NotFound', 'OperationUnderWay'];
const MAX_REFUSALS = 30;
const WRITERS_TIMEOUT_MS = 30_000;

export const stoppedDuringBackup = (name: string): DrvsError =>
  new DrvsError('StateConflict', msg`${name} was stopped during its backup`, {
    hint: msg`Run \`drvs backup create ${name}\` again.`,
  });

export async function backUpChanges(
  step: BackupStep,
  catalog: BackupCatalog,
  restic: Restic,
  about: About,
  warn: Warn,
): Promise<Manifest> {
  const startedAt = new Date();
  const write = async (parent: Manifest | undefined): Promise<Manifest> => {
    await using source = new ChangeExport(
      () => outage(step, about, startedAt),
      () => findWritten(step),
      warn,
    );
    await source.begin(await step.primary()).catch((error: unknown) => {
      // A node that is down from the start gets only the step's short retries, so that it does not hold up a scheduled run.
      if (!REFUSALS.includes(DrvsError.from(error).code)) throw error;
      return outage(step, about, startedAt)(error, (primary) => source.begin(primary));
    });
    return await writeChanges(restic, about, parent, source, step.storeProgress());
  };
  try {
    // The backup before a deletion relies on no earlier copy of a file.
    return await write(step.work.finalFor ? undefined : await catalog.parentFor(about.drvm!.id));
  } catch (error) {
    if (!(error instanceof UnreadableSnapshot)) throw error;
    // A repository that is away says nothing about the previous backup.
    await restic.probe();
    warn(
      msg`all files were read, as the previous backup is unreadable (${messageOf(error)}); run \`drvs backup verify\``,
    );
    return write(undefined);
  }
}

/** The inode numbers of the files that are open for writing on any node of the DRVM. Undefined if a node does not say. */
async function findWritten(step: BackupStep): Promise<Set<string> | undefined> {
  const { id: drvmId, dvos, slices } = await step.drvm();
  const request = { drvmId, dvos, method: OpenForWriting.method, params: {} };
  const options = { signal: step.signal, timeoutMs: WRITERS_TIMEOUT_MS };
  try {
    const lists = await Promise.all(
      slices.filter(isPresent).map(async ({ node }) => {
        const { result } = await (await step.agentOf(node)).call('pool.callFiles', request, options);
        return OpenForWriting.result.parse(result).inodes;
      }),
    );
    return new Set(lists.flat());
  } catch (error) {
    step.signal.throwIfAborted();
    step.context.log(
      msg`a node did not list its open files (${messageOf(error)}), so the next backup reads the changed files again`,
    );
    return undefined;
  }
}

function outage(step: BackupStep, about: About, startedAt: Date): Reconnect {
  const deadlineMs = performance.now() + MAX_OUTAGE_MS;
  let refusals = 0;

  async function waitAfter(error: unknown): Promise<void> {
    step.signal.throwIfAborted();
    // Only a new attempt of the step starts the containers of a stopped DRVM again.
    if (step.context.kind !== 'backup.create') throw error;
    const { name, wantedState, suspendedAt } = await step.drvm();
    if (wantedState === 'stopped' && suspendedAt === null) throw stoppedDuringBackup(name);
    const { code, texts } = DrvsError.from(error);
    const isAway = TRANSIENT_ERRORS.has(code) || suspendedAt !== null;
    if (!isAway && (!REFUSALS.includes(code) || ++refusals > MAX_REFUSALS)) throw error;
    if (performance.now() > deadlineMs)
      throw new DrvsError('BackupFailed', texts.message, { hint: texts.hint, cause: error });
    await delay(RECONNECT_EVERY_MS, undefined, { signal: step.signal });
  }

  return async (interruption, begin) => {
    step.context.log(msg`reading was interrupted: ${messageOf(interruption)}`);
    for (let error = interruption; ;) {
      await waitAfter(error);
      try {
        const primary = await step.primary();
        await begin(primary);
        step.context.log(msg`continuing through ${primary.agent.nodeName}`);
        break;
      } catch (next) {
        error = next;
      }
    }
    // A restore or a conversion of the accounts replaces the tree whose first part has been stored.
    const { name, request } = await step.drvm();
    const isConverted = peopleSettingsOf(request).accounts !== about.drvm!.request.accounts;
    if (isConverted || (await step.wasRestoredSince(startedAt))) throw stoppedDuringBackup(name);
  };
}
