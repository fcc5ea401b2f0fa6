import { PassThrough, type Readable } from 'node:stream';
import {
  type CopyOfGuest,
  type DiskPart,
  DrvsError,
  MAX_SNAPSHOT_MS,
  msg,
  PoolDiskMethods,
  type RpcCallOptions,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { ContainerParams, ContainerResult } from '../../cluster/agents/agent-link.js';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { refuseUnfinishedRestore } from '../lifecycle/start-request.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { PoolFiles } from '../pool/pool-files.js';
import { PrimaryService } from '../processes/primary.service.js';

type PoolMethod = keyof typeof PoolDiskMethods;

const CHANGE_TIMEOUT_MS = 270_000;
/** A copy is kept no longer. */
const EMPTY_HOMES_TIMEOUT_MS = 15 * 60_000;
const SizeChunk = z.object({ sizeBytes: z.number().optional() });

/** Reaches the disks of a `vm` DRVM: through its primary while it runs, and otherwise through a node of its pool. It checks no rights. */
@Injectable()
export class GuestDisks {
  constructor(
    private readonly primary: PrimaryService,
    private readonly poolFiles: PoolFiles,
    private readonly links: AgentLinks,
  ) {}

  async call<M extends 'guest.listSnapshots' | 'guest.snapshot' | 'guest.copyDisk'>(
    drvm: DrvmRow,
    method: M,
    params: ContainerParams<M>,
  ): Promise<ContainerResult<M>> {
    const options = method === 'guest.snapshot' ? { timeoutMs: MAX_SNAPSHOT_MS } : {};
    if (drvm.state !== 'stopped') return (await this.primary.call(drvm, method, params, options)).result;
    refuseUnfinishedRestore(drvm);
    const send = (): Promise<unknown> => this.#callPool(drvm, method, params, options);
    const result = await (method === 'guest.snapshot' ? this.poolFiles.changing(drvm.id, send) : send());
    return PoolDiskMethods[method].result.parse(result) as ContainerResult<M>;
  }

  /** The stream fails unless it has the whole file. Reading a disk uses its copy up. */
  read(
    drvm: DrvmRow,
    copy: CopyOfGuest,
    file: { part: DiskPart | 'all'; disk?: number },
    outer: AbortSignal,
  ): Promise<{ sizeBytes: number; bytes: Readable }> {
    const closed = new AbortController();
    const bytes = new PassThrough({ highWaterMark: 2 ** 20 }).on('close', () => closed.abort());
    return new Promise((resolve, reject) => {
      const onChunk = async (chunk: unknown, body: Uint8Array): Promise<void> => {
        const { sizeBytes } = SizeChunk.parse(chunk);
        if (sizeBytes !== undefined) resolve({ sizeBytes, bytes });
        else await new Promise((written) => bytes.write(body, written));
      };
      const signal = AbortSignal.any([outer, closed.signal]);
      bytes.on('error', reject);
      this.#callPool(
        drvm,
        'guest.readCopy',
        { ...copy, ...file },
        { signal, onChunk, timeoutMs: Number.POSITIVE_INFINITY },
      ).then(
        () => bytes.end(),
        (error: Error) => bytes.destroy(error),
      );
    });
  }

  /** @returns false if the homes or the swap in that copy cannot be found or read */
  async emptyHomes(drvm: DrvmRow, copy: CopyOfGuest, signal: AbortSignal): Promise<boolean> {
    const result = await this.#callPool(drvm, 'guest.emptyHomes', copy, {
      signal,
      timeoutMs: EMPTY_HOMES_TIMEOUT_MS,
    });
    return PoolDiskMethods['guest.emptyHomes'].result.parse(result).isEmptied;
  }

  /** A copy that cannot be removed now expires. */
  async discard(drvm: DrvmRow, copy: CopyOfGuest): Promise<void> {
    await Promise.allSettled([this.#callPool(drvm, 'guest.removeCopy', copy)]);
  }

  async #callPool(
    drvm: DrvmRow,
    method: PoolMethod,
    params: object,
    options?: RpcCallOptions,
  ): Promise<unknown> {
    const { value: node } = await this.poolFiles.nodesOf(drvm).next();
    if (!node) throw new DrvsError('NodeUnreachable', msg`no node of the storage pool of ${drvm.name} is up`);
    const owner = {
      number: drvm.linuxNumber,
      guests: vmSpecOf(drvm)?.guests,
      homeGiB: drvm.slices.reduce((sum, { diskGiB }) => sum + diskGiB, 0),
    };
    const request = { drvmId: drvm.id, dvos: drvm.dvos, method, params: { ...params, ...owner } };
    return this.links.call(node, 'pool.callFiles', request, { timeoutMs: CHANGE_TIMEOUT_MS, ...options });
  }
}
