import type { ExtentStatus } from '@drvs/contracts';
import { exposureOf, filesWith } from '../../storage/extents/exposure.js';
import type { ExtentStore } from '../../storage/extents/extent-store.js';
import type { Placer } from '../../storage/extents/placer.js';
import type { ContainerParts } from './parts.js';

const NAMES_SHOWN = 3;
/** Damaged files that get an event each. */
const MAX_EVENTS = 20;
/** A survey walks all extents and the tree, so the next one waits for this multiple of its duration. */
const REST_RATIO = 100;

interface Survey {
  readonly trouble: string | null;
  readonly unavailable: number;
  readonly soleFiles: ReadonlyMap<number, string[]>;
}

/** Reports to users and the API where a primary's remote extents are, and names the files that a lost node takes. */
export class ExtentReports {
  #survey: { readonly of: string; readonly until: number; readonly result: Survey } | null = null;
  readonly #reported = new Set<string>();

  constructor(
    private readonly parts: ContainerParts,
    private readonly store: ExtentStore,
    private readonly placer: Placer,
  ) {}

  get trouble(): string | null {
    const { slices } = this.placer;
    const isWhole =
      slices.bad.size === 0 && [...this.store.map.heldBytes.keys()].every((node) => slices.isUp(node));
    return isWhole ? null : this.#surveyed().trouble;
  }

  get status(): ExtentStatus {
    const { placer, store } = this;
    const { unavailable, soleFiles } = this.#surveyed();
    const indexes = new Set([
      ...placer.slices.nodes.map(({ index }) => index),
      ...store.map.heldBytes.keys(),
    ]);
    return {
      usedBytes: store.tree.usedBytes,
      usableBytes: this.parts.diskBytes,
      isMoving: placer.isMoving,
      failure: placer.slices.failure,
      unavailable,
      slices: Array.from(indexes, (index) => ({
        index,
        heldBytes: placer.slices.heldBytes(index),
        excessBytes: placer.excessBytes(index),
        isClean: placer.collector.isClean(index),
        soleFiles: soleFiles.get(index) ?? [],
      })),
    };
  }

  report(kind: 'repaired' | 'damaged', key: number, node: number): void {
    if (this.#reported.size >= MAX_EVENTS) return;
    const { parts } = this;
    const outcome =
      kind === 'repaired'
        ? 'and has been repaired from another copy'
        : 'and no node has a good copy: restore it from a backup, or remove it';
    for (const path of filesWith(this.store, (extent) => extent.key === key)) {
      if (this.#reported.has(kind + path) || this.#reported.size >= MAX_EVENTS) continue;
      this.#reported.add(kind + path);
      const text = `${path} of ${parts.spec.drvmName} was found damaged on ${parts.nodes.nameOf(node)} ${outcome}`;
      parts.options.emit({ ...parts.event(`storage.${kind}`, null, node, text), data: { path } });
    }
  }

  /** An earlier result is used only while the same nodes respond and the same number of copies is bad. */
  #surveyed(): Survey {
    const { slices } = this.placer;
    const of = `${slices.nodes.map(({ index, session }) => `${index}:${session}`)} ${slices.bad.size}`;
    const began = performance.now();
    if (this.#survey?.of === of && began < this.#survey.until) return this.#survey.result;
    const { unavailable, sole } = exposureOf(this.store, slices);
    const paths = filesWith(this.store, (extent) => unavailable.has(extent));
    const nodes = new Set([...unavailable].flatMap(({ copies }) => copies.map(({ node }) => node)));
    const where = Array.from(nodes, (node) => this.parts.nodes.nameOf(node)).join(', ');
    const names = paths.slice(0, NAMES_SHOWN);
    if (paths.length > names.length) names.push(`${paths.length - names.length} more (fsck lists them)`);
    const soleFiles = new Map<number, string[]>();
    for (const [node, extents] of sole) {
      if (slices.isUp(node)) continue;
      const files = filesWith(this.store, (extent) => extents.has(extent));
      soleFiles.set(
        node,
        files.length > 0 ? files.slice(0, NAMES_SHOWN) : ['a removed file that is still open'],
      );
    }
    const result: Survey = {
      trouble:
        paths.length === 0
          ? null
          : `files have data that is unavailable or damaged on ${where}: ${names.join(', ')}`,
      unavailable: unavailable.size,
      soleFiles,
    };
    const now = performance.now();
    this.#survey = { of, until: now + (now - began) * REST_RATIO, result };
    return result;
  }
}
