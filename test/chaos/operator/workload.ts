import { hash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand, startCommand } from '../../../apps/cli/src/testing/command-line.js';
import { addBallast, BALLAST, BALLAST_SUM } from '../../support/ballast.js';
import { type Site, soon } from '../../support/site.js';
import { NODES } from './steps.js';

const FILE = '/home/acknowledged';

/** How the stored lines differ from those that were written. */
export function violations(acknowledged: string[], stored: string[]) {
  const lines = Map.groupBy(stored, String);
  return [
    ...acknowledged.filter((line) => !lines.has(line)).map((line) => `missing: ${line}`),
    ...lines
      .keys()
      .filter((line) => lines.get(line).length > 1)
      .map((line) => `repeated: ${line}`),
    ...lines
      .keys()
      .filter((line) => !/^[a-z]+-\d+ \d+$/.test(line))
      .map((line) => `never written: ${line}`),
  ];
}

/** ack.c appending to one file of a DRVM, and the lines that it has reported as synced. */
export class Workload {
  /** Since the DRVM last started with no files. */
  acknowledged: string[] = [];
  /** The lines that were read back at the last check. */
  verified: string[] = [];
  total = 0;
  #writer = null;
  #tag = '';

  constructor(
    readonly site: Site,
    readonly drvm: string,
    readonly program: string,
  ) {}

  async start(round, node) {
    const tag = `${this.drvm}-${round}`;
    this.#tag = tag;
    const env = { DRVS_URL: this.site.api.url, DRVS_TOKEN: this.site.token };
    const command = startCommand(['run', this.drvm, '--node', node, this.program, FILE, tag, '50'], env);
    this.#writer = { tag, command };
    const ended = await Promise.race([command.until('\n5\n'), command.ended]);
    if (ended) throw new Error(`ack did not run in ${this.drvm}: ${ended.stdout}${ended.stderr}`);
  }

  /** Stops listening to the writer, which may run on. */
  async collect() {
    if (!this.#writer) return;
    const { tag, command } = this.#writer;
    this.#writer = null;
    command.child.kill('SIGKILL');
    const numbers = (await command.ended).stdout.toString().match(/^\d+(?=\n)/gm) ?? [];
    this.acknowledged.push(...numbers.map((number) => `${tag} ${number}`));
    this.total += numbers.length;
  }

  endProcesses() {
    const path = `drvms/${this.drvm}/processes`;
    return soon(`the writers of ${this.drvm} end`, async () => {
      const running = (await this.site.rest('GET', path)).items.filter(({ state }) => state !== 'zombie');
      for (const { pid } of running) await this.site.drvs(`kill ${this.drvm} ${pid} KILL`);
      return running.length === 0;
    });
  }

  untilEndIsReported() {
    return soon(`the writer ${this.#tag} has an event for its end`, async () =>
      (await this.site.rest('GET', 'events?order=newest&limit=500')).items.some(
        ({ kind, text }) => kind === 'process.exited' && text.includes(` ${this.#tag} `),
      ),
    );
  }

  /** @returns the file's text, or the error that a user gets */
  async read() {
    const copy = join(this.site.folder, 'copy');
    const { code, stderr } = await this.site.drvs(`cp ${this.drvm}:${FILE} ${copy}`);
    return code === 0 ? { text: readFileSync(copy, 'latin1') } : { error: stderr };
  }

  remove() {
    return this.site.drvs(`run ${this.drvm} /bin/rm ${FILE}`);
  }

  #run(...words) {
    return runCommand(['run', this.drvm, ...words], {
      DRVS_URL: this.site.api.url,
      DRVS_TOKEN: this.site.token,
    });
  }

  /** Gives the DRVM a file with remote extents, in place of the one that it may have. */
  async addBallast() {
    const run = async (...words) => {
      const { code, stderr } = await this.#run(...words);
      if (code !== 0) throw new Error(`${words} in ${this.drvm}: ${stderr}`);
    };
    const { id, nodes } = await this.site.drvm(this.drvm);
    // A drain may have merged the slices into one, which has nowhere to put extents.
    if (nodes.length === 1) {
      const other = NODES.findLast((name) => name !== nodes[0].node);
      const { code, stderr } = await this.site.drvs(`drvm resize ${this.drvm} nodes=+${other}`);
      if (code !== 0) throw new Error(`adding ${other} to ${this.drvm}: ${stderr}`);
    }
    await addBallast(run, this.site.folder, id);
  }

  /** @returns null when the ballast is whole, else the error that a user gets */
  async checkBallast() {
    const copy = join(this.site.folder, 'ballast');
    const { code, stderr } = await this.site.drvs(`cp ${this.drvm}:${BALLAST} ${copy}`);
    if (code !== 0) return stderr;
    return hash('sha256', readFileSync(copy)) === BALLAST_SUM ? null : 'it has other bytes than were written';
  }

  /** How this text differs from what was written. */
  violationsIn(text) {
    return violations(this.acknowledged, text.split('\n').slice(0, -1));
  }

  /** The data files on a node's disk, whether DRVS uses them or has set them aside. */
  *copiesOn(node) {
    for (const path of globSync(join(this.site.folder, node, '**/vfs/data/*/*'))) {
      try {
        yield { path, text: readFileSync(path, 'latin1') };
      } catch (error) {
        if (error.code !== 'ENOENT') throw error;
      }
    }
  }
}
