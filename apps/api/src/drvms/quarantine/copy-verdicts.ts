import { isDeepStrictEqual } from 'node:util';
import type { ContainerSpec, QuarantinedCopy, StoredCopy } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Database } from '../../platform/database/database.js';
import { unconfirmedShares } from '../model/recorded-shares.js';
import { describeCopy, roleOf } from '../pool/stored-copy.js';
import { findSpecifiedDrvm, type SpecifiedDrvm, specOf } from '../specs/container-spec.js';
import { SpecHistory } from './spec-history.js';

/** `current`: it is a slice of the DRVM. `erase`: its deletion is recorded. Otherwise: why it is quarantined. */
export type Verdict = 'current' | 'erase' | QuarantinedCopy['reason'];

export interface FoundCopy {
  drvmId: string;
  nodeId: string;
  generation: number;
  copy: StoredCopy;
}

/**
 * Decides what becomes of a DRVM's folder on a node. Apart from `drvs quarantine purge`, nothing else lets the API erase one.
 * A folder is erased only if all of these hold:
 * - a tombstone covers it, and is not on hold after a restore;
 * - its spec was issued by this database, so that whoever deleted it knew of it;
 * - the whole DRVM was deleted, or the folder has no files, or a primary at least as new has them;
 * - the whole DRVM was deleted, or the folder has no extents, or the primary needs none of them.
 */
@Injectable()
export class CopyVerdicts {
  constructor(
    private readonly database: Database,
    private readonly history: SpecHistory,
    private readonly links: AgentLinks,
  ) {}

  /** For a copy that a node reports. */
  async judge(found: FoundCopy): Promise<Verdict> {
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, found.drvmId);
    if (await this.#isNewer(found, drvm)) {
      if (!drvm) return 'unknown';
      return (await this.#catchUp(found, drvm)) ? 'current' : 'newer';
    }
    return sliceOf(drvm, found) ? 'current' : this.#judgeRemoved(found, drvm, ['running']);
  }

  /** For an operation that removes the copy. One that has to stay is quarantined at the node's next report. */
  async mayErase(agent: AgentCalls, drvmId: string): Promise<boolean> {
    const copy = await describeCopy(agent, drvmId);
    if (copy === null) return true;
    const found = { drvmId, nodeId: agent.nodeId, generation: copy.spec?.generation ?? 0, copy };
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, drvmId);
    if (await this.#isNewer(found, drvm)) return false;
    return (
      (await this.#judgeRemoved(found, drvm, ['starting', 'running', 'degraded', 'stopped'])) === 'erase'
    );
  }

  async #isNewer(found: FoundCopy, drvm: SpecifiedDrvm | null): Promise<boolean> {
    const { generation } = found;
    if (generation <= (drvm?.adoptedGeneration ?? 0)) return false;
    if (await this.history.isForeign(generation)) {
      if (found.copy.spec) await this.history.recordRestore(generation);
      return true;
    }
    const slice = sliceOf(drvm, found);
    return slice !== undefined && generation > slice.specGeneration;
  }

  /** A running container that was only restarted, or has lent or borrowed, since the dump needs no operator, nor one whose lease was extended. */
  async #catchUp(found: FoundCopy, drvm: SpecifiedDrvm): Promise<boolean> {
    const slice = sliceOf(drvm, found);
    const { spec, wanted } = found.copy;
    if (!spec?.definition || !slice?.certificate || wanted !== drvm.wantedState) return false;
    if (!isDeepStrictEqual(configurationOf(spec), configurationOf(specOf(drvm, slice.index)))) return false;
    if (unconfirmedShares(drvm.shares, spec).length > 0) return false;
    const own = spec.peers.find(({ index }) => index === spec.index);
    if (!own || (spec.homeEpoch ?? 0) > drvm.homeEpoch) return false;
    const { certificate } = spec;
    if (wanted === 'stopped') {
      if (certificate !== slice.certificate || (spec.stops ?? 0) !== drvm.stops) return false;
      if (slice.termsGeneration <= spec.generation)
        await sliceRepository.renewTerms(this.database.unrestricted, drvm.id);
      return true;
    }
    if (
      slice.specGeneration > spec.generation &&
      slice.port === own.port &&
      slice.certificate === certificate
    )
      return true;
    // A container that was created anew has another key and port, which its peers must keep.
    await sliceRepository.takeOverCopy(this.database.unrestricted, drvm.id, slice.id, certificate, own.port);
    return true;
  }

  /** @param primaryStates in which the primary's container counts as intact */
  async #judgeRemoved(
    { drvmId, nodeId, copy }: FoundCopy,
    drvm: SpecifiedDrvm | null,
    primaryStates: readonly string[],
  ): Promise<Verdict> {
    const tombstones = await this.database.unrestricted.drvmTombstone.findMany({
      where: {
        drvmId,
        isHeld: false,
        OR: [{ nodeId: null }, { nodeId, sliceIndex: copy.index ?? undefined }],
      },
    });
    if (tombstones.length === 0) return drvm ? 'detached' : 'unknown';
    if (tombstones.some((tombstone) => tombstone.nodeId === null)) return 'erase';
    if (copy.extents && !(await this.#hasAllExtents(drvm))) return drvm ? 'detached' : 'unknown';
    if (!copy.hasFiles) return 'erase';
    if (!drvm) return 'unknown';
    const epoch = copy.home?.epoch ?? 0;
    if (roleOf(copy) === 'primary' && epoch >= drvm.homeEpoch) return 'detached';
    const primary = drvm.slices.find(({ index }) => index === drvm.homeIndex);
    if (!primary || primary.nodeId === nodeId || epoch > drvm.homeEpoch) return 'superseded';
    if (primary.isStorageLost || !primaryStates.includes(primary.containerState)) return 'superseded';
    const there = await this.links
      .reach(primary.nodeId)
      .then((agent) => describeCopy(agent, drvmId))
      .catch(() => null);
    return there?.hasFiles ? 'erase' : 'superseded';
  }

  /** Whether the primary says that each extent has a good copy on the DRVM's present nodes. */
  async #hasAllExtents(drvm: SpecifiedDrvm | null): Promise<boolean> {
    const primary = drvm?.slices.find(({ index }) => index === drvm.homeIndex);
    if (!drvm || !primary) return false;
    const node = { id: primary.nodeId, name: primary.node.name };
    const status = await this.links.callContainer(node, drvm.id, 'container.status', {}).catch(() => null);
    return status?.result.extents?.unavailable === 0;
  }
}

const sliceOf = (drvm: SpecifiedDrvm | null, { nodeId, copy }: FoundCopy) =>
  drvm?.slices.find((slice) => slice.nodeId === nodeId && slice.index === (copy.index ?? slice.index));

/** A spec without what changes in ordinary operation. */
function configurationOf(spec: ContainerSpec): unknown {
  const peers = spec.peers.map(({ index, nodeId }) => [index, nodeId]);
  return JSON.parse(
    JSON.stringify({
      ...spec,
      peers,
      definition: {
        parked: [],
        ...spec.definition,
        shares: undefined,
        incoming: undefined,
        resize: undefined,
      },
      generation: 0,
      home: 0,
      homeEpoch: 0,
      certificate: '',
      stops: 0,
      limits: null,
      linux: { ...spec.linux, loans: undefined, nodes: undefined },
      storage: null,
      site: null,
    }),
  );
}
