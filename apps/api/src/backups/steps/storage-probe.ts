/** Finds out whether a DRVM has its files, without disturbing it. */
import { DrvsError, msg } from '@drvs/contracts';
import type { ContainerResult } from '../../cluster/agents/agent-link.js';
import type { BackupStep } from './backup-step.js';

const STATUS_TIMEOUT_MS = 20_000;

type Status = ContainerResult<'container.status'>;

export interface StorageProbe {
  /** `unknown`: no container knows, and none has programs, so they may be restarted to find out. */
  storage: 'present' | 'lost' | 'unknown';
  /** What its primary reports, such as the names of damaged files. */
  trouble: string;
}

/** @throws DrvsError StateConflict when that is unknown while programs may be running */
export async function probeStorage(step: BackupStep): Promise<StorageProbe> {
  const { id, name, slices } = await step.drvm();
  const options = { signal: step.signal, timeoutMs: STATUS_TIMEOUT_MS };
  const reports = await Promise.all(
    slices.map(async ({ node, processes }): Promise<{ status?: Status; processes: number }> => {
      const agent = await step.agentOf(node).catch(() => null);
      if (agent === null) return { processes };
      const reply = await agent.callContainer(id, 'container.status', {}, options).catch(() => null);
      if (reply) return { status: reply.result, processes: reply.result.processes };
      const { result: containers } = await agent.call('drvm.list', {}, options);
      const container = containers.find(({ drvmId, osPid }) => drvmId === id && osPid !== null);
      return { processes: container?.processes ?? 0 };
    }),
  );
  const statuses = reports.flatMap(({ status }) => status ?? []);
  const primary = statuses.find(hasFiles);
  if (primary) return { storage: 'present', trouble: primary.detail };
  const isIdle = reports.every(({ processes }) => processes === 0);
  const isLost = statuses.some(
    ({ index, home, storage }) => storage?.isLost && (isIdle || index === home.index),
  );
  if (isLost || isIdle) return { storage: isLost ? 'lost' : 'unknown', trouble: '' };
  throw new DrvsError(
    'StateConflict',
    msg`${name} has running programs, and its primary does not say whether it has its files`,
    {
      hint: msg`It was left as it is. See \`drvs drvm show ${name}\`; to restore it anyway, leave out --lost.`,
    },
  );
}

/** Not every kind says so. A primary that is ready or runs programs has them. */
function hasFiles({ index, home, state, isReady, processes, storage }: Status): boolean {
  if (storage?.isLost || index !== home.index) return false;
  return storage?.isPrimary ?? (state === 'running' || isReady === true || processes > 0);
}
