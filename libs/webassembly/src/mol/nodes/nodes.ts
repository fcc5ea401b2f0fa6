import { type ContainerPeer, DrvsError, msg } from '@drvs/contracts';
import type { SystaskPort } from './systask.js';

export interface DrvmNode {
  readonly index: number;
  readonly name: string;
  readonly systask: SystaskPort;
}

/** The DRVM's nodes by index and by name; the spec's peers say which there are. */
export class Nodes {
  readonly #byIndex = new Map<number, DrvmNode>();
  /** They are being drained. */
  readonly #closed = new Set<number>();
  #retiring: readonly number[] = [];

  constructor(
    private readonly portOf: (index: number, name: string) => SystaskPort,
    private readonly isUpNow: (index: number) => boolean,
    private readonly isSilent: (index: number) => boolean = () => false,
  ) {}

  setPeers(peers: readonly ContainerPeer[]): void {
    const wanted = new Set(peers.map(({ index }) => index));
    for (const index of this.#byIndex.keys()) if (!wanted.has(index)) this.#byIndex.delete(index);
    this.#closed.clear();
    this.#retiring = peers.filter(({ isRetiring }) => isRetiring).map(({ index }) => index);
    for (const { index, nodeName, isClosed } of peers) {
      if (isClosed) this.#closed.add(index);
      if (this.#byIndex.get(index)?.name === nodeName) continue;
      this.#byIndex.set(index, { index, name: nodeName, systask: this.portOf(index, nodeName) });
    }
  }

  get count(): number {
    return this.#byIndex.size;
  }

  has(index: number): boolean {
    return this.#byIndex.has(index);
  }

  isUp(index: number): boolean {
    return this.#byIndex.has(index) && this.isUpNow(index);
  }

  /** Up, and not suspected of being lost: worth waiting for. */
  isResponsive(index: number): boolean {
    return this.isUp(index) && !this.isSilent(index);
  }

  responsive(): DrvmNode[] {
    return this.up().filter(({ index }) => !this.isSilent(index));
  }

  /** Also for a node that has left the DRVM: its name then is `node <index>`. */
  nameOf(index: number): string {
    return this.#byIndex.get(index)?.name ?? `node ${index}`;
  }

  /** @throws DrvsError ContainerUnreachable when the DRVM no longer has the node. */
  at(index: number): DrvmNode {
    const node = this.#byIndex.get(index);
    if (node === undefined) {
      throw new DrvsError('ContainerUnreachable', msg`the DRVM no longer has a node with index ${index}`);
    }
    return node;
  }

  /** @throws DrvsError NotFound that lists the nodes there are. */
  named(name: string): DrvmNode {
    for (const node of this.#byIndex.values()) if (node.name === name) return node;
    throw new DrvsError('NotFound', msg`the DRVM has no node named ${name}`, {
      hint: msg`Its nodes are: ${this.names().join(', ')}.`,
      details: { nodes: this.names() },
    });
  }

  names(): string[] {
    return [...this.#byIndex.values()].sort((a, b) => a.index - b.index).map(({ name }) => name);
  }

  all(): DrvmNode[] {
    return [...this.#byIndex.values()];
  }

  /** Whether the node takes new processes. */
  isOpen(index: number): boolean {
    return !this.#closed.has(index);
  }

  /** Whether the node is about to leave the DRVM. */
  isRetiring(index: number): boolean {
    return this.#retiring.includes(index);
  }

  up(): DrvmNode[] {
    return [...this.#byIndex.values()].filter(({ index }) => this.isUpNow(index));
  }
}
