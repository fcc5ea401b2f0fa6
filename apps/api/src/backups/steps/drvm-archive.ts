/** Moves a DRVM's files between its primary container and the API. */
import { randomUUID } from 'node:crypto';
import type { ArchiveBatch } from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import type { ArchiveSource, Manifest } from '../repository/stored-backup.js';

/** Batches requested ahead, so that the node reads while restic works. */
const READ_AHEAD = 8;
/** A container with a small share of a busy node is slow, not dead. */
const CALL_TIMEOUT_MS = 300_000;
const END_TIMEOUT_MS = 5_000;

export interface Primary {
  agent: AgentCalls;
  drvmId: string;
  signal: AbortSignal;
}

/** Gives `use` all files: as they are at this instant, if the kind can freeze them. */
export async function exportFiles<T>(
  { agent, drvmId, signal }: Primary,
  use: (source: ArchiveSource) => Promise<T>,
  onWarning: (text: string) => void,
): Promise<T> {
  const session = randomUUID();
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  let sequence = 0;
  const request = () => {
    const reply = agent.callContainer(drvmId, 'archive.read', { session, sequence: sequence++ }, options);
    // Awaited in its turn, or not at all after an earlier one has failed.
    reply.catch(() => undefined);
    return reply;
  };
  async function* batches(): AsyncGenerator<ArchiveBatch> {
    for (const ahead = Array.from({ length: READ_AHEAD }, request); ; ahead.push(request())) {
      const { result, body } = await ahead.shift()!;
      for (const warning of result.warnings ?? []) onWarning(warning);
      if (result.pieces.length === 0) return;
      yield { pieces: result.pieces, body };
    }
  }
  try {
    for (;;) {
      const { isPreparing, ...totals } = (
        await agent.callContainer(drvmId, 'archive.beginExport', { session }, options)
      ).result;
      if (!isPreparing) return await use({ totals, batches: batches() });
    }
  } finally {
    // A container that is out of reach ends an idle export itself.
    await agent
      .callContainer(drvmId, 'archive.endExport', { session }, { timeoutMs: END_TIMEOUT_MS })
      .catch(() => undefined);
  }
}

/** Replaces all files with those that `produce` writes, if it succeeds. */
export async function importFiles(
  { agent, drvmId, signal }: Primary,
  { files, bytes, drvm }: Pick<Manifest, 'files' | 'bytes' | 'drvm'>,
  produce: (write: (batch: ArchiveBatch) => Promise<unknown>) => Promise<void>,
): Promise<void> {
  const session = randomUUID();
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  await agent.callContainer(
    drvmId,
    'archive.beginImport',
    { session, files, bytes, isOwn: drvm?.id === drvmId },
    options,
  );
  await produce(({ pieces, body }) =>
    agent.callContainer(drvmId, 'archive.write', { session, pieces }, { ...options, body }),
  );
  signal.throwIfAborted();
  // Not cancellable: the caller must learn whether the files were replaced.
  await agent.callContainer(drvmId, 'archive.commitImport', { session }, { timeoutMs: CALL_TIMEOUT_MS });
}
