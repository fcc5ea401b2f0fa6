import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { type Site, soon } from '../../support/site.js';

/** Two run through each round, and one waits. Each notes its beginning and its end with the number of its run. */
const scriptOf = (round) => `#!/bin/sh
#SBATCH --array=1-3%2 --mem=16 --open-mode=append --output=job-%A_%a.out
echo "began \${SLURM_RESTART_COUNT:-0}"
until [ -e finish-${round} ]; do sleep 0.5; done
echo "ended \${SLURM_RESTART_COUNT:-0}"
`;

/** An array of jobs in the ledger's DRVM. */
export class QueuedJobs {
  total = 0;
  #round = 0;
  #id = 0;

  constructor(
    readonly site: Site,
    readonly home: string,
  ) {}

  async start(round) {
    this.#round = round;
    this.#id = (await this.site.rest('POST', 'drvms/ledger/jobs', { script: scriptOf(round) })).number;
    await soon('two jobs run', async () => globSync(`${this.home}/job-${this.#id}_*`).length === 2);
  }

  /** Lets them finish. @returns those that did not end exactly once, or began more often than their record says */
  async violations() {
    writeFileSync(`${this.home}/finish-${this.#round}`, '');
    const jobs = await soon('the jobs end', async () => {
      const all = await Promise.all(
        [1, 2, 3].map((index) => this.site.rest('GET', `drvms/ledger/jobs/${this.#id}_${index}`)),
      );
      // As the manual says for a restore of the files.
      if (all.some(({ reason }) => reason === 'JobHeldUser'))
        await this.site.succeed(`job release ledger ${this.#id}`);
      if (all.every(({ endedAt }) => endedAt)) return all;
      throw new Error(JSON.stringify(all));
    });
    this.total += jobs.length;
    return jobs.flatMap(({ id, state, restarts }) => {
      const lines = readFileSync(`${this.home}/job-${id}.out`, 'utf8').match(/^(began|ended) \d+$/gm);
      const ends = lines.filter((line) => line.startsWith('ended'));
      const isRight =
        state === 'COMPLETED' && new Set(lines).size === lines.length && String(ends) === `ended ${restarts}`;
      return isRight ? [] : `job ${id} is ${state} after ${restarts} restarts: ${lines}`;
    });
  }
}
