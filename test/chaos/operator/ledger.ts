import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Site, soon } from '../../support/site.js';
import { QueuedJobs } from './queued-jobs.js';
import { NODES } from './steps.js';
import { violations } from './workload.js';

const PROGRAM = '/home/ledger.py';
/** The supervisor's 160 MiB, and room for all four writers and a move. */
const MIN_SLICE_MIB = 240;
/** SIGKILL and SIGTERM, from a fault, a stop or the test. Any other end is an error of SQLite or of a move. */
const EXPECTED_ENDINGS = ['SIGKILL', 'SIGTERM'];

/** A `linux` DRVM in which a task on each node commits to one SQLite database. */
export class Ledger {
  readonly drvm = 'ledger';
  readonly acknowledged = new Set<string>();
  /** The pids of the writers whose end no event has reported yet. */
  #unreported: number[] = [];
  #tags: string[] = [];

  private constructor(
    readonly site: Site,
    readonly home: string,
    readonly jobs = new QueuedJobs(site, home),
  ) {}

  static async create(site: Site) {
    await site.succeed('tenant allow physics linux');
    await site.succeed(
      `drvm create ledger --tenant physics --dvos linux --accounts shared --nodes ${NODES} --cpu 2 --memory 1536Mi --disk 4Gi`,
    );
    await site.succeed(`cp ${join(import.meta.dirname, 'ledger.py')} ledger:${PROGRAM}`);
    return new Ledger(site, join(site.folder, 'pool/drvms', (await site.drvm('ledger')).id, 'home'));
  }

  get total() {
    return this.acknowledged.size;
  }

  /** Gives it back the nodes that a drain or a resize took. That shrinks the other slices, so one that is too small is replaced. */
  async #spread() {
    const { nodes } = await this.site.drvm(this.drvm);
    const missing = NODES.find((name) => !nodes.some(({ node }) => node === name));
    const small = nodes.find(({ memoryMiB }) => memoryMiB < MIN_SLICE_MIB);
    if (!missing && !small) return;
    await this.site.succeed(`drvm resize ledger nodes=${missing ? `+${missing}` : `-${small.node}`}`);
    await this.#spread();
  }

  async start(round) {
    await this.#spread();
    this.#tags = NODES.map((_, index) => `ledger-${round}${index}`);
    for (const [index, node] of NODES.entries()) {
      const request = { program: 'python3', args: [PROGRAM, 'write', this.#tags[index]], node };
      this.#unreported.push((await this.site.rest('POST', 'drvms/ledger/processes', request)).pid);
    }
    await this.jobs.start(round);
    await this.untilWriting();
  }

  /** Until each of the round's writers has acknowledged another row. */
  async untilWriting() {
    const counts = () => this.#tags.map((tag) => this.#acksOf(tag).length);
    const before = counts();
    await soon('each writer of the ledger commits', async () => {
      if (counts().every((count, index) => count > before[index])) return true;
      throw new Error(`rows: ${before}, then ${counts()}`);
    });
  }

  #acksOf(pattern) {
    return globSync(join(this.home, 'acks', pattern)).flatMap((path) =>
      readFileSync(path, 'utf8').split('\n').slice(0, -1),
    );
  }

  /** Remembers the acknowledgements, which a restore could take away together with their rows. */
  collect() {
    for (const line of this.#acksOf('*')) this.acknowledged.add(line);
  }

  async #running() {
    const { items } = await this.site.rest('GET', 'drvms/ledger/processes');
    return items.filter(({ state }) => state !== 'zombie').map(({ pid }) => pid);
  }

  /** Until each writer runs, or has an event that says how it ended. */
  async untilEndsAreReported() {
    const endings = new Map();
    await soon('each writer that ended has an event', async () => {
      const running = await this.#running();
      const { items } = await this.site.rest('GET', 'events?order=newest&limit=500');
      for (const { kind, drvm, data } of items)
        if (kind === 'process.exited' && drvm === this.drvm) endings.set(data.pid, data.ending);
      const silent = this.#unreported.filter((pid) => !running.includes(pid) && !endings.has(pid));
      if (silent.length > 0) throw new Error(`no event for ${silent}`);
      return true;
    });
    for (const pid of this.#unreported.filter((each) => endings.has(each))) {
      if (EXPECTED_ENDINGS.includes(endings.get(pid))) continue;
      const { stdout, stderr } = await this.site.drvs(`logs ledger ${pid}`);
      throw new Error(`writer ${pid} ended with ${endings.get(pid)}: ${stdout}${stderr}`);
    }
    this.#unreported = this.#unreported.filter((pid) => !endings.has(pid));
  }

  /** Ends the jobs and the writers. @returns what is wrong with the jobs, or how the database differs from what was acknowledged */
  async violations() {
    const ofJobs = await this.jobs.violations();
    if (ofJobs.length > 0) return ofJobs;
    await soon('the writers of the ledger end', async () => {
      const running = await this.#running();
      for (const pid of running)
        await this.site.rest('POST', `drvms/ledger/processes/${pid}/kill`, { signal: 'KILL' });
      return running.length === 0;
    });
    await this.untilEndsAreReported();
    this.collect();
    const [integrity, ...rows] = (await this.site.succeed(`run ledger python3 ${PROGRAM} read`))
      .split('\n')
      .slice(0, -1);
    return integrity === 'ok' ? violations([...this.acknowledged], rows) : [`damaged: ${integrity}`];
  }
}
