import {
  capabilitiesOf,
  causeOfStoredReason,
  isUnknownMethod,
  isUnknownProcess,
  RUN_TAIL_BYTES,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { runRepository } from '../../drvms/runs/run.repository.js';
import type { Run } from '../../gen/client.js';
import { Database } from '../../platform/database/database.js';
import type { Restic } from '../repository/restic.js';
import type { About, Manifest } from '../repository/stored-backup.js';
import { type RunWithOutput, readRuns, StoredRun, writeRuns } from '../repository/stored-runs.js';
import { isLastPiece } from '../repository/tar.js';
import { CALL_TIMEOUT_MS, type Primary } from './drvm-archive.js';

const RUNS_PER_PAGE = 500;

/** Carries the run history and its output through the deletion of a DRVM. */
@Injectable()
export class RunBackups {
  constructor(private readonly database: Database) {}

  /** The DRVM's containers must be up without programs. @returns undefined if it has no runs */
  async store(primary: Primary, dvos: string, restic: Restic, about: About): Promise<Manifest['runs']> {
    if ((await this.database.unrestricted.run.count({ where: { drvmId: primary.drvmId } })) === 0)
      return undefined;
    return writeRuns(restic, about, this.#runsOf(primary, capabilitiesOf(dvos).logins === true));
  }

  /** For a new DRVM, after its files, which bring the accounts. It can be repeated. */
  async restore({ agent, drvmId, signal }: Primary, restic: Restic, manifest: Manifest): Promise<void> {
    const parts: Uint8Array[] = [];
    let heldBytes = 0;
    await readRuns(restic, manifest, async ({ isInPool, ...run }, piece) => {
      parts.push(piece.bytes);
      heldBytes += piece.bytes.length;
      if (!isLastPiece(piece) && heldBytes < RUN_TAIL_BYTES) return;
      const body = Buffer.concat(parts.splice(0));
      heldBytes = 0;
      const { size } = piece.entry;
      const offset = run.outputBytes - size + piece.offset + piece.bytes.length - body.length;
      const params = { pid: run.pid, offset, personId: run.personId ?? undefined };
      const options = { signal, timeoutMs: CALL_TIMEOUT_MS, body };
      if (isInPool) await agent.callContainer(drvmId, 'process.importOutput', params, options);
      if (!isLastPiece(piece)) return;
      const row = {
        ...run,
        cause: run.cause ?? causeOfStoredReason(run.reason),
        drvmId,
        storedBytes: isInPool ? size : 0,
      };
      await this.database.system((tx) => runRepository.restore(tx, row, isInPool ? Buffer.alloc(0) : body));
    });
  }

  async *#runsOf(primary: Primary, hasPool: boolean): AsyncGenerator<RunWithOutput> {
    const { drvmId } = primary;
    for (let after = 0; ;) {
      const page = await this.database.unrestricted.run.findMany({
        where: { drvmId, number: { gt: after } },
        orderBy: { number: 'asc' },
        take: RUNS_PER_PAGE,
      });
      if (page.length === 0) return;
      for (const run of page)
        yield (hasPool && (await fromPool(primary, run))) || (await this.#fromDatabase(run));
      after = page.at(-1)!.number;
    }
  }

  async #fromDatabase(run: Run): Promise<RunWithOutput> {
    const where = { drvmId_number: { drvmId: run.drvmId, number: run.number } };
    const tail = run.keptBytes > 0 ? await this.database.unrestricted.runOutput.findUnique({ where }) : null;
    const bytes = tail?.bytes ?? new Uint8Array(0);
    return { run: storedRunOf(run, Number(run.outputBytes), false), size: bytes.length, output: [bytes] };
  }
}

const storedRunOf = (run: Run, outputBytes: number, isInPool: boolean): StoredRun =>
  StoredRun.parse({ ...run, state: run.state === 'running' ? 'stopped' : run.state, outputBytes, isInPool });

/**
 * An archive needs the size first, so the output is read twice. An open run may have printed more than its row says.
 * @returns undefined if the database has all that is left
 */
async function fromPool(primary: Primary, run: Run): Promise<RunWithOutput | undefined> {
  if (run.storedBytes === 0n && run.checkAt === null) return undefined;
  let [size, end] = [0, 0];
  try {
    for await (const { offset, bytes } of piecesInPool(primary, run))
      [size, end] = [size + bytes.length, offset + bytes.length];
  } catch (error) {
    // A primary of 0.5.0 lacks the method, and keeps no output whole.
    const isOld = run.storedBytes === 0n && isUnknownMethod(error);
    if (isOld || isUnknownProcess(error)) return undefined;
    throw error;
  }
  if (size === 0 || size < run.keptBytes) return undefined;
  async function* output(): AsyncGenerator<Uint8Array> {
    for await (const { bytes } of piecesInPool(primary, run)) yield bytes;
  }
  return { run: storedRunOf(run, end, true), size, output: output() };
}

async function* piecesInPool(
  { agent, drvmId, signal }: Primary,
  { pid }: Run,
): AsyncGenerator<{ offset: number; bytes: Uint8Array }> {
  const options = { signal, timeoutMs: CALL_TIMEOUT_MS };
  for (let offset = 0; ;) {
    const { result, body } = await agent.callContainer(
      drvmId,
      'process.readOutput',
      { pid, offset },
      options,
    );
    if (body.length === 0) return;
    yield { offset: result.offset, bytes: body };
    offset = result.offset + body.length;
  }
}
