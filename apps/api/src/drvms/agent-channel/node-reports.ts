import { isDeepStrictEqual } from 'node:util';
import {
  type ContainerEvent,
  type ContainerState,
  capabilitiesOf,
  containerVersionOf,
  type DrvsError,
  type Heartbeat,
  type NodeInventory,
  type SentText,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { HealthRequests } from '../../cluster/agents/health-requests.js';
import { applyInventory } from '../../cluster/enrolment/enrolment.service.js';
import { hasSameLastingFacts } from '../../cluster/nodes/lasting-facts.js';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { HeartbeatEnergy } from '../../cluster/power/heartbeat-energy.js';
import { powerRepository } from '../../cluster/power/power.repository.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { recordLostProcess } from '../../operations/lost-processes.js';
import { systemActor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, toJson } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { type NewEvent, recordEvent } from '../../platform/events/record-event.js';
import { DrvmConditions } from '../conditions/drvm-conditions.js';
import { MemoryRequests, memoryRequestOf } from '../conditions/memory-requests.js';
import { HistoryResponder } from '../job-history/history-responder.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { RunRecorder } from '../runs/run-recorder.js';
import { CpuMeter } from './cpu-meter.js';
import { recordDiskUse } from './disk-use.js';
import { HeartbeatBatch } from './heartbeat-batch.js';
import { queueJobMail } from './job-mail.js';
import { recordReplicaReports } from './replica-reports.js';
import { recordStorageVersions } from './storage-versions.js';

/** A limit is enforced per tenth of a second, and lending goes by a few hundredths of the CPU that is held. */
const MIN_MEASURED_MS = 500;
const MAX_DETAIL_LENGTH = 1_000;

/** What a node holds, and when that came in, by this process's own clock. */
interface Report {
  containers: readonly ContainerState[];
  receivedAt: number;
}

/** Writes the agents' reports to the ledger. */
@Injectable()
export class NodeReports {
  readonly #cpu = new CpuMeter(MIN_MEASURED_MS);
  readonly #beats = new HeartbeatBatch<Report>(async (reports) => {
    await this.#writeReports([...reports]);
    return new Set(reports.keys());
  });

  constructor(
    private readonly memoryRequests: MemoryRequests,
    private readonly database: Database,
    private readonly conditions: DrvmConditions,
    private readonly energy: HeartbeatEnergy,
    private readonly runs: RunRecorder,
    private readonly audit: AuditService,
    private readonly history: HistoryResponder,
    private readonly health: HealthRequests,
  ) {}

  async seen(nodeId: string): Promise<void> {
    await nodeRepository.markSeen(this.database.unrestricted, nodeId);
  }

  /** Records the version of an agent that was refused for it, and one event however often the agent retries. */
  async refused(node: { id: string; name: string }, version: string, refusal: DrvsError): Promise<void> {
    await this.database.system(async (tx) => {
      const where = { id: node.id, agentVersion: { not: version } };
      await nodeRepository.reviseIf(tx, where, { agentVersion: version });
      const last = await tx.event.findFirst({
        where: { nodeId: node.id, kind: { in: ['node.refused', 'node.up'] } },
        orderBy: { id: 'desc' },
        select: { text: true },
      });
      const text = `${refusal.message}. ${refusal.hint}`;
      if (last?.text === text) return;
      await recordEvent(tx, {
        kind: 'node.refused',
        nodeId: node.id,
        node: node.name,
        text,
        data: { version },
      });
    });
  }

  async heartbeat(nodeId: string, { containers, energy }: Heartbeat, receivedAt: number): Promise<void> {
    await this.#beats.add(nodeId, { containers, receivedAt });
    await this.energy.note(nodeId, energy);
  }

  /** DRVMs of which a container changed its state are judged again. */
  async containers(nodeId: string, report: Report): Promise<void> {
    await this.#writeReports([[nodeId, report]]);
  }

  async #writeReports(beats: readonly (readonly [string, Report])[]): Promise<void> {
    const reports = beats.flatMap(([nodeId, { containers, receivedAt }]) =>
      containers.map((container) => ({
        node_id: nodeId,
        drvm_id: container.drvmId,
        state: container.state,
        isolation: container.isolation,
        used_cpu_milli: Math.round(
          this.#cpu.read(`${nodeId}/${container.drvmId}`, container.cpuMs, receivedAt),
        ),
        used_memory_mib: Math.round(container.residentBytes / 1_048_576),
        processes: container.processes,
        applied_generation: container.generation,
        // It may quote a log; PostgreSQL refuses NUL and lone surrogates.
        detail: container.detail.slice(0, MAX_DETAIL_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' '),
        detail_text: storableText(container.detailText),
        is_storage_lost: container.storage?.isLost,
        version: containerVersionOf(container),
        failing_checkpoints: container.failingCheckpoints,
        active_jobs: container.jobs?.active,
        waiting_jobs: container.jobs?.waiting,
      })),
    );
    // The database's clock is read first, so a delay anywhere makes a report seem older, never newer than a later change.
    const { pool } = this.database;
    const { rows } = await pool.query<{ now: Date }>('SELECT clock_timestamp() AS now');
    const offsetMs = rows[0]!.now.getTime() - performance.now();
    const times = beats.map(([node_id, { receivedAt }]) => ({
      node_id,
      received_at: new Date(receivedAt + offsetMs),
    }));
    const changed = await sliceRepository.recordContainers(pool, times, reports);
    await this.#writePrimaries(beats);
    await recordReplicaReports(this.database, beats);
    await recordStorageVersions(
      this.database,
      beats.flatMap(([nodeId, { containers }]) =>
        containers.flatMap(({ drvmId, storage }) =>
          storage?.version ? [{ nodeId, drvmId, version: storage.version }] : [],
        ),
      ),
    );
    await this.conditions.refresh(changed);
    await recordDiskUse(pool, beats);
  }

  async #writePrimaries(beats: readonly (readonly [string, Report])[]): Promise<void> {
    const primaries = beats.flatMap(([node_id, { containers }]) =>
      containers.flatMap(({ drvmId, home, inStep }) =>
        home && inStep
          ? [{ node_id, drvm_id: drvmId, home_index: home.index, home_epoch: home.epoch, in_step: inStep }]
          : [],
      ),
    );
    if (primaries.length > 0) await drvmRepository.recordPrimaries(this.database.pool, primaries);
  }

  async inventory(nodeId: string, nodeName: string, inventory: NodeInventory): Promise<void> {
    // An agent sends it at each connection: a node that was switched on has joined.
    await powerRepository.setInventoryAt(this.database.unrestricted, nodeId, new Date());
    await this.database.system(async (tx) => {
      const node = await tx.node.findUnique({
        where: { id: nodeId },
        select: { inventory: true, agentVersion: true },
      });
      const known = { inventory: toJson(inventory), agentVersion: inventory.agentVersion };
      if (!node || isDeepStrictEqual(node, known)) return;
      if (node.agentVersion === known.agentVersion && hasSameLastingFacts(node.inventory, known.inventory))
        await nodeRepository.setInventory(tx, nodeId, known.inventory);
      else {
        await nodeRepository.revise(tx, nodeId, known);
        await sliceRepository.renewSpecsOfQueuesOn(tx, nodeId);
      }
      const short = await applyInventory(tx, nodeId, inventory);
      if (short.length === 0) return;
      await recordEvent(tx, {
        kind: 'node.overcommitted',
        nodeId,
        node: nodeName,
        text: `${nodeName} offers less ${short.join(', ')} than is allocated on it; no more is allocated until the excess is freed`,
        data: { classes: short.join(', ') },
      });
    });
  }

  /** A container's event is believed about a DRVM that the node holds a part of, and about no other. */
  async containerEvent(nodeId: string, event: ContainerEvent): Promise<void> {
    const slice = await this.database.unrestricted.slice.findUnique({
      where: { drvmId_nodeId: { drvmId: event.drvmId, nodeId } },
      select: {
        index: true,
        drvm: {
          select: {
            name: true,
            dvos: true,
            homeEpoch: true,
            tenantId: true,
            tenant: { select: { name: true } },
          },
        },
      },
    });
    if (!slice || (event.isResent && (await this.#isRecorded(event)))) return;
    if (event.kind === 'memory.wanted') return this.memoryRequests.listener?.(memoryRequestOf(nodeId, event));
    if (event.kind === 'job.history-wanted') return this.history.serve(nodeId, event);
    if (event.kind === 'node.check-wanted') return this.health.onCheckWanted?.(event);
    if (event.kind === 'node.cordon-wanted') return this.health.onCordonWanted?.(event);
    if (event.kind === 'job.mail')
      return this.database.system((tx) => queueJobMail(tx, slice.drvm.tenantId, event));
    if (event.kind === 'account.overridden') {
      const { by, ...details } = event.data ?? {};
      return this.audit.record(
        systemActor(String(by)),
        'account.override',
        `drvm/${slice.drvm.name}`,
        slice.drvm.tenantId,
        details,
      );
    }
    if (event.storageVersion !== undefined)
      return recordStorageVersions(this.database, [
        { nodeId, drvmId: event.drvmId, version: event.storageVersion },
      ]);
    await recordLostProcess(this.database.unrestricted, slice.drvm.name, event);
    if (event.isImageLost) await drvmRepository.forgetSuspension(this.database.unrestricted, event.drvmId);
    if (event.takeoverEpoch !== undefined) {
      const { drvmId: id, takeoverEpoch: homeEpoch } = event;
      await drvmRepository.advancePrimary(this.database.unrestricted, id, {
        homeIndex: slice.index,
        homeEpoch,
      });
      await this.database.unrestricted
        .$executeRaw`SELECT pg_notify('drvs_takeover', ${`${id}/${slice.index}`})`;
      // The API has appointed this primary, and recorded that with the reason (pool-failover.ts).
      if (capabilitiesOf(slice.drvm.dvos).pooledFiles && slice.drvm.homeEpoch >= homeEpoch) return;
    }
    await recordEvent(this.database.unrestricted, {
      kind: event.kind,
      at: new Date(event.at),
      ...aboutDrvm({ id: event.drvmId, ...slice.drvm }),
      nodeId,
      node: event.node,
      text: event.text,
      data: { ...event.data, ...(event.pid === null ? {} : { pid: event.pid }) },
    } as NewEvent);
    if (event.kind === 'process.exited' && capabilitiesOf(slice.drvm.dvos).runHistory)
      this.runs.exited(event);
  }

  async #isRecorded({ drvmId, kind, at, pid }: ContainerEvent): Promise<boolean> {
    const data = pid === null ? undefined : { path: ['pid'], equals: pid };
    return (
      (await this.database.unrestricted.event.count({ where: { drvmId, kind, at: new Date(at), data } })) > 0
    );
  }
}

/** JSON has an escape for each character that PostgreSQL refuses. A detail with one of them stays in English. */
function storableText(text: SentText | undefined): SentText | undefined {
  const json = JSON.stringify(text ?? null);
  return json.length <= 4 * MAX_DETAIL_LENGTH && !json.includes('\\u') ? text : undefined;
}
