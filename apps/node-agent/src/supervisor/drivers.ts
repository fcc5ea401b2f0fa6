import {
  type ContainerSpec,
  type CpuProfile,
  DrvsError,
  msg,
  type NodeNote,
  type Verdict,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { DvosHost, HostSlice } from '@drvs/dvos';
import {
  checkAddress,
  diagnosePrograms,
  type ImageBuilder,
  type NodeResources,
  refreshPrograms,
  requireUplink,
  type VersionedProgram,
} from '@drvs/dvos/host';
import { DVOS_DRIVERS } from '../kinds.js';

/** The host halves of the registered drivers. A kind that has none needs only its container's process. */
export class Drivers {
  /** By kind. */
  readonly #hosts = new Map<string, DvosHost>();
  readonly #refreshes = new SerialQueue();

  #proving: Promise<void> | undefined;

  constructor(private readonly node: NodeResources) {
    for (const [kind, driver] of Object.entries(DVOS_DRIVERS)) {
      if (driver.createHost) this.#hosts.set(kind, driver.createHost(node));
    }
  }

  /** @returns the node's traits without the kinds that their host halves cannot run now, and the reasons */
  fingerprint(traits: readonly string[]): { traits: string[]; notes: NodeNote[]; cpu: Partial<CpuProfile> } {
    const found = new Map([...this.#hosts].map(([kind, host]) => [`dvos:${kind}`, host.fingerprint()]));
    return {
      traits: traits.filter((trait) => found.get(trait)?.isUsable ?? true),
      notes: [...found.values()].flatMap(({ notes }) => notes),
      cpu: Object.assign({}, ...[...found.values()].map(({ cpu }) => cpu)),
    };
  }

  /** Joins a run that is still going on. */
  prove(): Promise<void> {
    this.#proving ??= Promise.allSettled([...this.#hosts.values()].map((host) => host.prove())).then(
      (results) => {
        this.#proving = undefined;
        for (const result of results)
          if (result.status === 'rejected') this.node.log.warn({ err: result.reason }, 'trial failed');
        this.node.onFingerprintChange();
      },
    );
    return this.#proving;
  }

  /** @returns a problem if a kind has one, and nothing if no kind has such a check */
  async checkMigration(): Promise<Verdict | undefined> {
    const verdicts = await Promise.all([...this.#hosts.values()].map((host) => host.checkMigration?.()));
    return verdicts.find((verdict) => verdict && verdict.status !== 'ok') ?? verdicts.find(Boolean);
  }

  async diagnoseVersions(): Promise<{ programs?: Verdict; 'guest-image'?: Verdict }> {
    // The check of the pool reports a pool that does not respond.
    const image = this.#defaultImage()
      ?.diagnose()
      .catch(() => undefined);
    return { programs: await diagnosePrograms(this.#programs()), 'guest-image': await image };
  }

  /** @returns a line about each program or image */
  refresh(what: 'programs' | 'image', allowUntested: boolean): Promise<string[]> {
    return this.#refreshes.run(async () => {
      if (what === 'programs') return refreshPrograms(this.#programs(), allowUntested);
      const image = this.#defaultImage();
      if (image === undefined) throw new DrvsError('StateConflict', 'the node cannot run vm DRVMs now');
      return [await image.refresh()];
    });
  }

  #usableHosts(): DvosHost[] {
    return [...this.#hosts.values()].filter((host) => host.fingerprint().isUsable);
  }

  #programs(): VersionedProgram[] {
    return this.#usableHosts().flatMap(({ programs = [] }) => programs);
  }

  #defaultImage(): DvosHost['defaultImage'] {
    return this.#usableHosts().find(({ defaultImage }) => defaultImage)?.defaultImage;
  }

  async admit(spec: ContainerSpec, signal: AbortSignal): Promise<void> {
    await this.#hosts.get(spec.dvos)?.admit(spec, signal);
    if (spec.linux && [spec.network, spec.site].some((grant) => grant?.outbound.length))
      await requireUplink();
    if (spec.network?.address) await checkAddress(spec.network.address, false);
  }

  /** @throws DrvsError NotFound for a kind whose files only a container reaches */
  offlineStorageOf<Use extends 'provision' | 'callFiles'>(
    kind: string,
    use: Use,
  ): Pick<Required<DvosHost>, Use> {
    const host = this.#hosts.get(kind);
    if (host?.[use]) return host as Required<DvosHost>;
    throw new DrvsError('NotFound', msg`the files of a ${kind} DRVM need its container`);
  }

  sliceOf(spec: ContainerSpec | null): HostSlice | null {
    return (spec && this.#hosts.get(spec.dvos)?.sliceOf(spec)) ?? null;
  }

  imageOf(spec: ContainerSpec | null): string | null {
    return (spec && this.#hosts.get(spec.dvos)?.imageOf?.(spec)) ?? null;
  }

  /** The DRVMs that have left something with a driver. */
  list(): string[] {
    return [...this.#hosts.values()].flatMap((host) => host.list());
  }

  /** @param spec null if it cannot be read; every driver is asked in any case */
  async remove(drvmId: string, spec: ContainerSpec | null = null): Promise<void> {
    for (const [kind, host] of this.#hosts) {
      if (kind === spec?.dvos || host.list().includes(drvmId)) await host.remove(drvmId);
    }
  }

  readonly buildImage: ImageBuilder = async (recipe, job) => {
    for (const host of this.#hosts.values()) if (host.buildImage) return host.buildImage(recipe, job);
    throw new Error('no driver builds images');
  };
}
