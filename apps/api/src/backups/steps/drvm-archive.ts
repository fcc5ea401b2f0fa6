/** Moves a DRVM's files between its primary container and the API. */
import { randomUUID } from 'node:crypto';
import {
  type ArchiveBatch,
  type ExportedBatch,
  type KnownFiles,
  type Localizable,
  reviveMessages,
} from '@drvs/contracts';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import { SparseUnpacker } from '../repository/sparse-unpacker.js';
import { type ArchiveSource, lengthOf, type Manifest } from '../repository/stored-backup.js';
import { batchesOf } from '../repository/tar.js';

/** Batches requested ahead, so that the node reads while restic works. */
const READ_AHEAD = 8;
/** A container with a small share of a busy node is slow, not dead. */
export const CALL_TIMEOUT_MS = 300_000;
const END_TIMEOUT_MS = 5_000;

export interface Primary {
  agent: AgentCalls;
  drvmId: string;
  signal: AbortSignal;
}

type Reply = { result: ExportedBatch; body: Uint8Array };

/** The batches of one export session. */
export class ExportReader {
  readonly #ahead: Promise<Reply>[] = [];
  #sequence = 0;

  constructor(
    readonly primary: Primary,
    readonly session: string,
  ) {}

  /** @param known for an incremental export: its first page of known files, or the next after `needsKnown` */
  async next(known?: () => KnownFiles): Promise<Reply> {
    if (this.#ahead.length === 0) this.#request(known?.());
    while (this.#ahead.length < READ_AHEAD) this.#request();
    const reply = await this.#ahead.shift()!;
    // The export stands still until it gets that page, so these replies are empty. A failure recurs in the next read.
    if (reply.result.needsKnown) await Promise.allSettled(this.#ahead.splice(0));
    return reply;
  }

  #request(known?: KnownFiles): void {
    const { agent, drvmId, signal } = this.primary;
    const params = { session: this.session, sequence: this.#sequence++, known };
    const reply = agent.callContainer(drvmId, 'archive.read', params, { signal, timeoutMs: CALL_TIMEOUT_MS });
    // Awaited in its turn, or not at all after an earlier one has failed.
    reply.catch(() => undefined);
    this.#ahead.push(reply);
  }
}

/** A container that is out of reach ends an idle export itself. */
export async function endExport({ primary: { agent, drvmId }, session }: ExportReader): Promise<void> {
  await agent
    .callContainer(drvmId, 'archive.endExport', { session }, { timeoutMs: END_TIMEOUT_MS })
    .catch(() => undefined);
}

/** @param isHarmless the backup still has every byte of every file */
export type Warn = (text: Localizable, isHarmless?: boolean) => void;

export function passWarnings({ warnings, warningTexts, harmlessWarnings }: ExportedBatch, warn: Warn): void {
  for (const text of reviveMessages(warnings, warningTexts))
    warn(text, harmlessWarnings?.includes(String(text)));
}

/** Gives `use` all files: as they are at this instant, if the kind can freeze them. */
export async function exportFiles<T>(
  { agent, drvmId, signal }: Primary,
  use: (source: ArchiveSource) => Promise<T>,
  onWarning: Warn,
): Promise<T> {
  const session = randomUUID();
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  const reader = new ExportReader({ agent, drvmId, signal }, session);
  async function* batches(): AsyncGenerator<ArchiveBatch> {
    for (;;) {
      const { result, body } = await reader.next();
      passWarnings(result, onWarning);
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
    await endExport(reader);
  }
}

/** Replaces all files with those that `produce` writes, if it succeeds. @returns warnings */
export async function importFiles(
  { agent, drvmId, signal }: Primary,
  manifest: Manifest,
  produce: (write: (batch: ArchiveBatch) => Promise<unknown>, takesQueue: boolean) => Promise<void>,
): Promise<Localizable[]> {
  const session = randomUUID();
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  const { result } = await agent.callContainer(
    drvmId,
    'archive.beginImport',
    { session, files: manifest.files, bytes: lengthOf(manifest), isOwn: manifest.drvm?.id === drvmId },
    options,
  );
  const write = ({ pieces, body }: ArchiveBatch): Promise<unknown> =>
    agent.callContainer(drvmId, 'archive.write', { session, pieces }, { ...options, body });
  const unpacker = new SparseUnpacker(result.takesHoles === true);
  await produce(async (stored) => {
    if (stored.pieces.every(({ entry }) => entry.sparseSize === undefined)) await write(stored);
    else for await (const batch of batchesOf(unpacker.unpack(stored))) await write(batch);
  }, result.takesQueue === true);
  signal.throwIfAborted();
  // Not cancellable: the caller must learn whether the files were replaced.
  const committed = await agent.callContainer(
    drvmId,
    'archive.commitImport',
    { session },
    { timeoutMs: CALL_TIMEOUT_MS },
  );
  return reviveMessages(committed.result.warnings, committed.result.warningTexts);
}
