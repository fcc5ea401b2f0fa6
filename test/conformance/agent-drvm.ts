import { randomInt, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MAX_LINUX_DRVMS, VmSpec } from '@drvs/contracts';
import { initPool } from '@drvs/drvmm-core/storage';
import { AgentWorld } from '../../apps/node-agent/src/testing/agent-process.js';
import { installTinyImage } from '../e2e/vm/tiny-image.js';
import { Drvm } from './drvm.js';

/** The first start and the first checkpoint may fetch programs. */
export const SLOW_MS = 600_000;
const LIMITS = { cpuMilli: 1000, memoryMiB: 512, diskGiB: 1, networkMbps: 0 };

/** Its number is far from those that a stack on this host gives out. */
const linuxSpec = (homeGiB: number) => ({
  number: randomInt(MAX_LINUX_DRVMS / 2, MAX_LINUX_DRVMS),
  image: null,
  homeGiB,
});

/** Gives a pool that belongs to no stack the guest image that boots fastest. */
async function addTinyImage(pool: string): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'drvs-image-'));
  const data = join(folder, 'data');
  try {
    await mkdir(data);
    await symlink(pool, join(data, 'pool'));
    await installTinyImage({ data });
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** A DRVM on real agents that share a storage pool, with the calls of `Drvm`. It needs root. node1 is the primary. */
export class AgentDrvm {
  readonly id = randomUUID();
  readonly #nodes: AgentWorld[] = [];
  #spec = {};
  readonly #containerSpecs = [];
  #generation = 0;
  pool = '';
  upload = Drvm.prototype.upload;
  outputOf = Drvm.prototype.outputOf;
  until = Drvm.prototype.until;

  /** @param spec the kind, and what its specs need besides */
  static async start(nodes: number, spec): Promise<AgentDrvm> {
    const drvm = new AgentDrvm();
    try {
      await drvm.#start(nodes, spec);
      return drvm;
    } catch (error) {
      await drvm.stop();
      throw error;
    }
  }

  static linux(nodes: number, more = {}): Promise<AgentDrvm> {
    return AgentDrvm.start(nodes, { dvos: 'linux', linux: { ...linuxSpec(1), ...more } });
  }

  /** It has one guest on node1, which may still be booting, and which has remote memory on the other nodes. */
  static vm(nodes: number): Promise<AgentDrvm> {
    return AgentDrvm.start(nodes, { dvos: 'vm', linux: linuxSpec(4), vm: VmSpec.parse({}) });
  }

  async #start(count, spec) {
    this.pool = await mkdtemp(join(tmpdir(), 'drvs-pool-'));
    await chmod(this.pool, 0o711);
    initPool(this.pool);
    if (spec.vm) await addTinyImage(this.pool);
    while (this.#nodes.length < count) {
      const node = await AgentWorld.create();
      node.spawn({ DRVS_NODE_NAME: `node${this.#nodes.push(node)}`, DRVS_POOL: this.pool });
    }
    this.#spec = spec;
    await this.#startContainers();
  }

  /** Stops and starts its containers, which resumes a suspended DRVM. */
  async restart(whileStopped = () => {}): Promise<void> {
    await this.#stopContainers();
    whileStopped();
    await this.#startContainers();
  }

  /** Sets the memory of every slice. */
  async resize(memoryMiB: number): Promise<void> {
    const change = { generation: ++this.#generation, limits: { ...LIMITS, memoryMiB } };
    for (const [index, { api }] of this.#nodes.entries())
      await api.call('drvm.update', { ...this.#containerSpecs[index], ...change }, { timeoutMs: SLOW_MS });
  }

  async #stopContainers(): Promise<void> {
    const stop = { drvmId: this.id, graceMs: 0 };
    await Promise.all(this.#nodes.map(({ api }) => api.call('drvm.stop', stop, { timeoutMs: SLOW_MS })));
  }

  async #startContainers() {
    const [drvmId, spec, generation] = [this.id, this.#spec, ++this.#generation];
    const peers = [];
    const requests = [];
    for (const [index, { api }] of this.#nodes.entries()) {
      const { host, port, certificateRequest } = (await api.call('drvm.prepare', { drvmId, index })).result;
      peers.push({ index, nodeId: `id${index}`, nodeName: `node${index + 1}`, host, port });
      requests.push(certificateRequest);
    }
    const { authority } = this.#nodes[0];
    const common = { drvmId, drvmName: 'fisica', generation, home: 0, limits: LIMITS, peers, ...spec };
    await Promise.all(
      this.#nodes.map(async ({ api }, index) => {
        const { certificate } = await authority.sign(requests[index]);
        const own = { ...common, index, certificate, authorityCertificate: authority.pem };
        this.#containerSpecs[index] = own;
        await api.call('drvm.start', own, { timeoutMs: SLOW_MS });
      }),
    );
    for (const { index } of peers)
      await this.until(async () => (await this.call('container.status', {}, { at: index })).isReady, SLOW_MS);
  }

  async call(method, params, { at = 0, ...options } = {}) {
    const { api } = this.#nodes[at];
    return (await api.container(this.id, method, params, { ...options, timeoutMs: SLOW_MS })).result;
  }

  async read(path: string, at = 0): Promise<Buffer> {
    return Buffer.from((await this.#nodes[at].api.container(this.id, 'file.read', { path })).body);
  }

  containerPid(at: number): number {
    return JSON.parse(readFileSync(join(this.#nodes[at].folder(this.id), 'runtime.json'), 'utf8')).process
      .pid;
  }

  /** Its containers run on meanwhile. */
  async restartAgent(at: number, variables): Promise<void> {
    await this.#nodes[at].kill('SIGKILL');
    this.#nodes[at].spawn({ ...variables, DRVS_NODE_NAME: `node${at + 1}`, DRVS_POOL: this.pool });
    await this.until(
      async () => (await this.call('container.status', {}, { at }).catch(() => ({}))).isReady,
      SLOW_MS,
    );
  }

  /** Stops the node's agent and containers as its service in Compose does, and starts them again. */
  async recreate(at: number): Promise<void> {
    const variables = { DRVS_SUSPEND_AT_STOP: 'on' };
    await this.restartAgent(at, variables);
    await this.#nodes[at].kill('SIGUSR2');
    await this.restartAgent(at, variables);
  }

  shutDown(at: number) {
    return this.#nodes[at].shutDown();
  }

  async stop(): Promise<void> {
    // Guests outlive their containers, and only an agent removes them.
    if ('vm' in this.#spec) await Promise.all(this.#nodes.map((node) => node.shutDown()));
    await Promise.all(this.#nodes.map((node) => node[Symbol.asyncDispose]()));
    await rm(this.pool, { recursive: true, force: true });
  }
}
