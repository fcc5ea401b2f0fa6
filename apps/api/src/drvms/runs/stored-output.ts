import { ContainerMethods, DrvsError, isUnknownProcess, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import type { Run } from '../../gen/client.js';
import { type DrvmRow, isUp } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';
import { PoolFiles } from '../pool/pool-files.js';

const READ = 'process.readOutput';

export interface Piece {
  offset: number;
  bytes: Uint8Array;
}

/** Reaches the output of runs in a DRVM's storage pool: through its primary, or through an agent while it is not up. */
@Injectable()
export class StoredOutput {
  constructor(
    private readonly links: AgentLinks,
    private readonly poolFiles: PoolFiles,
  ) {}

  /** The first piece is read at once, so that a failure comes before the response. @returns null if the pool has none */
  async open(drvm: DrvmRow, run: Run, offset: number): Promise<AsyncIterable<Piece> | null> {
    const first = await this.#read(drvm, run.pid, offset).catch((error: unknown) => {
      if (isUnknownProcess(error)) return null;
      throw error;
    });
    return first?.bytes.length ? this.#piecesFrom(first, drvm, run) : null;
  }

  async delete(drvm: DrvmRow, { pid, number }: Run): Promise<void> {
    if (!isUp(drvm))
      throw new DrvsError(
        'StateConflict',
        msg`the output of run ${number} can be deleted only while ${drvm.name} runs`,
        {
          hint: msg`Start it first: drvs drvm start ${drvm.name}`,
        },
      );
    await this.links.callContainer(primarySliceOf(drvm).node, drvm.id, 'process.deleteOutput', { pid });
  }

  async *#piecesFrom(first: Piece, drvm: DrvmRow, { pid, outputBytes }: Run): AsyncGenerator<Piece> {
    const end = Number(outputBytes);
    for (let piece = first; piece.bytes.length > 0;) {
      yield { ...piece, bytes: piece.bytes.subarray(0, Math.max(0, end - piece.offset)) };
      const next = piece.offset + piece.bytes.length;
      if (next >= end) return;
      piece = await this.#read(drvm, pid, next);
    }
  }

  async #read(drvm: DrvmRow, pid: number, offset: number): Promise<Piece> {
    const params = { pid, offset };
    const { result, body } = isUp(drvm)
      ? await this.links.callContainer(primarySliceOf(drvm).node, drvm.id, READ, params)
      : await this.poolFiles.call(drvm, READ, params);
    return { offset: ContainerMethods[READ].result.parse(result).offset, bytes: body };
  }
}
