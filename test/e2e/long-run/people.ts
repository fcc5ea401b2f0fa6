// What people do beside the busy site's long jobs, and what must remain of all that DRVS has acknowledged.
import { createHash, hash } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { eventually } from '../../support/stack.js';
import { folder, rest, run, SLOW_MS } from '../interactive/site.js';
import { outputOf, submit } from '../people/lab.js';
import { isAcknowledged, lossesBetween } from './faults.js';

const MAX_UNFINISHED_JOBS = 3;
const MAX_UPLOAD_BYTES = 8 << 20;
const REQUEUE_NOTE = /^slurmstepd: error: .* DUE TO JOB REQUEUE \*\*\* \((.+)\)\n/gm;
/** The record holds the last reason alone, so a later save replaces that of a loss. */
const REASON_IN_RECORD = /node lost|its node or the DRVM was stopped|it was saved/;

/** The nodes of each partition. The first is the default. */
export const PARTITIONS = { all: ['node1', 'node2'], first: ['node1'], second: ['node2'] };

export const totals = { jobs: 0, restarts: 0, logins: 0, uploads: 0, bytes: 0, unacknowledged: 0 };

/**
 * A job that prints `started` first has completed. Each further start has a note with its reason in the job's output,
 * and a node was lost meanwhile. A run that was lost before it opened its output has its reason only in the job's record.
 * @returns the output of its last run
 */
export function expectExplainedRuns(job) {
  const runs = job.output.split(/^(?=started$)/m).filter((text) => text.startsWith('started'));
  const notes = job.output.match(REQUEUE_NOTE)?.length ?? 0;
  const seen = {
    ...job,
    startsTooOften: runs.length > notes + 1,
    hasExtraNotes: notes > job.restarts,
    lacksReason: notes < job.restarts && !REASON_IN_RECORD.test(job.detail ?? ''),
    isUnexplained: job.restarts > lossesBetween(Date.parse(job.submittedAt), Date.parse(job.endedAt)),
  };
  expect(seen).toEqual({
    ...seen,
    state: 'COMPLETED',
    startsTooOften: false,
    hasExtraNotes: false,
    lacksReason: false,
    isUnexplained: false,
  });
  totals.jobs++;
  totals.restarts += job.restarts;
  return runs.at(-1).replaceAll(REQUEUE_NOTE, '');
}

/** Holds a number in memory for some seconds. */
const scriptOf = (name, seconds) =>
  `echo started; kept=${name}; for second in $(seq ${seconds}); do sleep 1; done; echo $kept $second`;

export class Person {
  #count = 0;
  /** Acknowledged, with what each must print and the nodes that it may use. */
  #jobs = new Map();
  #unfinished = new Set();
  #digests = [];
  #lines = [];

  constructor(
    readonly name,
    readonly random,
  ) {}

  act() {
    return this.random.pick([this.#submit, this.#logIn, this.#upload]).call(this);
  }

  /** Submits a job in the default partition, for an action of the administrator. @returns its number */
  async submitWith(options, seconds) {
    const name = this.#nextName();
    const id = await submit(this.name, `${this.#optionsOf(name)} ${options}`, scriptOf(name, seconds));
    this.#jobs.set(id, { output: `started\n${name} ${seconds}\n`, nodes: PARTITIONS.all });
    return id;
  }

  async #submit() {
    const [name, seconds, bySsh] = [this.#nextName(), 1 + this.random.below(20), this.random.isLucky(0.5)];
    const partition = this.random.pick(Object.keys(PARTITIONS));
    const options = `${this.#optionsOf(name)} --partition=${partition} --mem=20 --time=5`;
    const script = scriptOf(name, seconds);
    let id: number | undefined;
    await this.#attempt('sbatch', async () => {
      for (const other of this.#unfinished)
        if ((await rest('GET', `drvms/lab/jobs/${other}`)).endedAt) this.#unfinished.delete(other);
      if (this.#unfinished.size >= MAX_UNFINISHED_JOBS) return;
      id = bySsh
        ? Number(
            await run(
              `printf '#!/bin/bash\\n%s\\n' '${script}' | ssh lab@drvs sbatch --parsable ${options}`,
              this.name,
            ),
          )
        : await submit(this.name, options, script);
    });
    if (id === undefined) return;
    // Outside the attempt, which excuses any error during a fault.
    expect(this.#jobs.has(id)).toBe(false);
    this.#jobs.set(id, { output: `started\n${name} ${seconds}\n`, nodes: PARTITIONS[partition] });
    this.#unfinished.add(id);
  }

  async #logIn() {
    const line = this.#nextName();
    if (!(await this.#attempt('ssh', () => run(`ssh lab@drvs 'echo ${line} >>run-lines'`, this.name))))
      return;
    this.#lines.push(line);
    totals.logins++;
  }

  async #upload() {
    const [name, outputLength] = [this.#nextName(), this.random.below(MAX_UPLOAD_BYTES)];
    const command = this.random.pick([`scp -q ${name} lab@drvs:`, `ssh lab@drvs 'cat >${name}' <${name}`]);
    const bytes = createHash('shake128', { outputLength }).update(name).digest();
    writeFileSync(join(folder, name), bytes);
    if (await this.#attempt(command, () => run(command, this.name))) {
      this.#digests.push(`${hash('sha256', bytes)}  ${name}`);
      totals.uploads++;
      totals.bytes += bytes.length;
    }
    rmSync(join(folder, name));
  }

  /** Waits for the person's jobs, checks them and the files, and removes the files. */
  async expectNothingLost() {
    await eventually(
      `the jobs of ${this.name} end`,
      async () => (await rest('GET', `drvms/lab/jobs?phase=active&user=${this.name}`)).items.length === 0,
      SLOW_MS,
    );
    for (const [id, expected] of this.#jobs) {
      const job = { ...(await rest('GET', `drvms/lab/jobs/${id}`)), output: await outputOf(this.name, id) };
      expect(expectExplainedRuns(job)).toBe(expected.output);
      const { moves } = await rest('GET', `drvms/lab/jobs/${id}/report`);
      const visited = [...job.nodes, ...moves.flatMap(({ from, to }) => [from, to ?? from])];
      expect([id, visited.filter((node) => !expected.nodes.includes(node))]).toEqual([id, []]);
    }
    await this.expectFiles(this.acknowledgedFiles());
    await run(`ssh lab@drvs 'rm -f run-* slurm-*.out'`, this.name);
    [this.#lines, this.#digests] = [[], []];
    this.#jobs.clear();
    this.#unfinished.clear();
  }

  /** The lines and the digests of the uploads since the files were last removed. */
  acknowledgedFiles = () => [...this.#lines, ...this.#digests];

  /** @param wanted a result of `acknowledgedFiles` */
  async expectFiles(wanted) {
    const listing = 'touch run-lines; cat run-lines; sha256sum run-*';
    const lines = (await run(`ssh lab@drvs '${listing}'`, this.name)).split('\n');
    expect(wanted.filter((line) => lines.filter((found) => found === line).length !== 1)).toEqual([]);
  }

  async #attempt(what, request) {
    const isDone = await isAcknowledged(`${this.name}: ${what}`, request);
    if (!isDone) totals.unacknowledged++;
    return isDone;
  }

  #nextName = () => `run-${this.name}-${++this.#count}`;
  #optionsOf = (name) => `--open-mode=append --output=${name}.out`;
}
