/** The host half of the `linux` driver. */

import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import {
  type ContainerSpec,
  HomeConversion,
  type Localizable,
  type NodeNote,
  OpenForWriting,
  obstacleNote,
  pendingNote,
  type RpcContext,
  type Verdict,
} from '@drvs/contracts';
import type { DvosHost } from '../../driver/host.js';
import type { ImageJob, ImageRecipe } from '../../host/images/image-job.js';
import { hostMounts } from '../../host/mount-table.js';
import type { NodeResources } from '../../host/node-resources.js';
import { ProgramChecks } from '../../host/program-checks.js';
import { packagedPrograms } from '../../host/program-generations.js';
import { installedProgram } from '../../host/programs.js';
import { TESTED_VERSIONS } from '../../host/tested-versions.js';
import { OfflineFiles } from '../../supervisor/files/offline-files.js';
import { inodesOpenForWriting } from '../../supervisor/host/backup-probe.js';
import { HomeServer } from '../../supervisor/host/home-server.js';
import { poolClaimOf } from '../../supervisor/host/spec.js';
import { missingSupport } from '../../supervisor/host/support.js';
import { diagnoseCriu } from './checkpoint/criu-support.js';
import { build } from './image-build.js';
import { LoanGuard } from './loan-guard.js';
import { type LinuxNode, linuxNode } from './node.js';
import { tryCheckpoint, tryContainer } from './node-trial.js';
import { LinuxSlice } from './slice.js';

export class LinuxHost implements DvosHost {
  readonly programs: DvosHost['programs'] = [
    { name: 'runc', tested: TESTED_VERSIONS.runc, find: () => installedProgram('runc') },
    { name: 'criu', tested: TESTED_VERSIONS.criu, find: () => this.#node.criu.installed() },
  ];
  readonly #node: LinuxNode;
  #offlineFiles: OfflineFiles | undefined;
  readonly #slices = new Map<string, LinuxSlice>();
  readonly #loanGuard = new LoanGuard(
    () => [...this.#slices.values()].map(({ loanParty }) => loanParty),
    (err) => this.#node.log.warn({ err }, 'loan not reclaimed'),
  );

  readonly #programChecks = new ProgramChecks(['runc', 'cc', 'ip', 'nft']);
  /** Only an agent from the package has the programs for a trial before its first DRVM. */
  #trial: 'pending' | 'passed' | { obstacle: Localizable } = packagedPrograms() ? 'pending' : 'passed';

  constructor(node: NodeResources) {
    this.#node = linuxNode(node);
  }

  fingerprint(): { isUsable: boolean; notes: NodeNote[] } {
    const obstacles = [...this.#hostObstacles(), ...this.#node.pool.notes];
    if (typeof this.#trial === 'object') obstacles.push(this.#trial.obstacle);
    // Slices that outlived a former agent are proof enough meanwhile.
    const isPending = this.#programChecks.isPending || this.#trial === 'pending';
    const notes = obstacles.map((obstacle) => obstacleNote('linux', obstacle));
    if (notes.length === 0 && isPending && this.list().length === 0) notes.push(pendingNote('linux'));
    const limits = this.#node.criu.notes.map((text) => ({ kind: 'linux', code: 'no-migration', text }));
    return { isUsable: notes.length === 0, notes: [...notes, ...limits] };
  }

  async prove(): Promise<void> {
    if (process.getuid?.() !== 0) return;
    await this.#programChecks.run();
    // The trial does not use the pool, which may be slow to respond or be mounted later.
    if (this.#trial === 'passed' || !this.#node.pool.isConfigured || this.#hostObstacles().length > 0) return;
    const obstacle = await tryContainer(this.#node);
    this.#trial = obstacle === undefined ? 'passed' : { obstacle };
    this.#node.onFingerprintChange();
    if (obstacle === undefined) await tryCheckpoint(this.#node);
    if (this.list().length === 0) this.#node.hierarchies.prune();
  }

  #hostObstacles(): Localizable[] {
    return [...missingSupport(this.#node.hierarchies, this.#node), ...this.#programChecks.obstacles];
  }

  async checkMigration(): Promise<Verdict | undefined> {
    if (!this.fingerprint().isUsable) return undefined;
    const slice = [...this.#slices.values()].find(({ resources }) => resources.incarnation !== undefined);
    return diagnoseCriu(slice?.requireCriu(), this.#node.criu);
  }

  async admit({ linux }: ContainerSpec, signal: AbortSignal): Promise<void> {
    if (linux) await this.#node.pool.check();
    if (linux?.image) await this.#node.images.require(linux.image, signal);
  }

  async provision(spec: ContainerSpec): Promise<void> {
    await this.#node.pool.folderOf(poolClaimOf(spec));
  }

  async callFiles(drvmId: string, method: string, params: unknown, context: RpcContext): Promise<unknown> {
    const folder = await this.#node.pool.pathOf(drvmId);
    if (method === OpenForWriting.method)
      return { inodes: await inodesOpenForWriting(this.#node.hierarchies.pidsBelow('drvms', drvmId)) };
    if (method === HomeConversion.method)
      return HomeServer.convert(this.#node.programPath('home-server.js'), folder, params);
    this.#offlineFiles ??= new OfflineFiles(this.#node.programPath('offline-files.js'));
    return this.#offlineFiles.call(method, { folder, params }, context);
  }

  sliceOf({ drvmId, linux }: ContainerSpec): LinuxSlice | null {
    return linux ? this.#slice(drvmId) : null;
  }

  list(): string[] {
    const { folder } = this.#node;
    return process.getuid?.() === 0 && existsSync(folder) ? readdirSync(folder) : [];
  }

  async remove(drvmId: string): Promise<void> {
    const { hierarchies, folder } = this.#node;
    await this.#slice(drvmId).close();
    await hierarchies.remove('drvms', drvmId);
    this.#slices.delete(drvmId);
    if (this.list().length > 0) return;
    hierarchies.prune();
    const isMountPoint = hostMounts().some(({ path }) => path === folder);
    if (existsSync(folder) && !isMountPoint) rmdirSync(folder);
  }

  imageOf({ linux }: ContainerSpec): string | null {
    return linux?.image ?? null;
  }

  buildImage(recipe: ImageRecipe, job: ImageJob): Promise<{ root: string; environment: string[] }> {
    return build(recipe, job, this.#node.images, {
      create: () => this.#slice(job.id).resources,
      remove: () => this.remove(job.id),
    });
  }

  #slice(drvmId: string): LinuxSlice {
    return this.#slices.getOrInsertComputed(
      drvmId,
      () => new LinuxSlice(drvmId, this.#node, this.#loanGuard),
    );
  }
}
