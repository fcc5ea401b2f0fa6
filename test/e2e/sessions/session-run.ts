import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startTask } from '../../support/linux-stack.js';
import { eventually } from '../../support/stack.js';
import { begin, rest, stack } from '../interactive/site.js';
import { type Drvm, textOf } from './drvm.js';
import { PAUSES, type Session } from './generate.js';

const HANG_SECONDS = 90;
const POLL_MS = 20;
const POLLS_PER_REQUEST = 100;

/** One run of a session, which the test advances from pause to pause. */
export class SessionRun {
  pid: number;
  /** Why moves and suspensions were refused. */
  readonly refusals: string[] = [];
  /** Why the run could not go on. */
  failure: string | undefined;
  readonly #folder: string;
  #pause = 0;
  #client: ReturnType<typeof begin> | undefined;
  #clientEnding: { code: number; stdout: string } | undefined;
  #observed: Promise<string[]> | undefined;

  constructor(
    readonly session: Session,
    private readonly drvm: Drvm,
    private readonly user: string,
    private readonly name: string,
  ) {
    this.#folder = drvm.makeFolder(name);
    writeFileSync(join(this.#folder, 'steps'), session.steps.join('\n'));
  }

  get isPaused(): boolean {
    return !this.failure && !this.#observed;
  }

  /** Runs to the first pause. */
  async start(): Promise<void> {
    await this.#unlessFailed(async () => {
      this.pid = await this.#launch(`cd ${this.drvm.top}/${this.name};  ${this.session.line}`);
      if (this.session.logsOut) await this.#until('the logout', () => this.#clientEnding);
    });
    await this.advance();
  }

  /** Runs to the next pause, or to the end. */
  advance(): Promise<void> {
    const { types, form } = this.session;
    return this.#unlessFailed(async () => {
      if (types && this.#pause > 0) this.#client.type('rest\n');
      writeFileSync(join(this.#folder, `go-${this.#pause++}`), '');
      await this.#until(
        `pause ${this.#pause}`,
        () => this.#has(`paused-${this.#pause}`) || this.#has('done'),
      );
      if (this.#pause > PAUSES) return;
      if (this.#has('done')) throw new Error('the session ended early');
      if (!types) return;
      // The echo must not fall into the middle of a printed line.
      await this.#client.shows(`before pause ${this.#pause}${form === 'ssh -tt' ? '\r' : ''}\n`);
      this.#client.type(`half-${this.#pause}-`);
      if (form === 'ssh -tt') await this.#client.shows(`half-${this.#pause}-`);
    });
  }

  /** Runs to the end. @returns all that the session saw, printed and left in its files */
  finish(): Promise<string[]> {
    this.#observed ??= this.#observe();
    return this.#observed;
  }

  async endTask(): Promise<void> {
    if (this.#client && !this.#clientEnding) this.#client.kill();
    if (this.pid === undefined || !(this.#client || this.failure)) return;
    const { status } = await this.drvm.kill(this.pid);
    if (status < 300) await this.drvm.ending(this.pid, HANG_SECONDS);
  }

  async #observe(): Promise<string[]> {
    while (!this.failure && this.#pause <= PAUSES) await this.advance();
    const ending = await this.#unlessFailed(() => this.#ending());
    const report = this.#read('report').trimEnd().split('\n');
    if (this.failure) return report;
    // A terminal also shows prompts and echoes. The session's own lines begin with a mark.
    const printed = (ending.stdout + this.#read('output')).match(/(?<=@@ ).*/g) ?? [];
    const output = printed.join('\n').trimEnd() === report.join('\n') ? ['the report'] : printed;
    return [...report, `exit code ${ending.code}`, ...output.map((line) => `printed: ${line}`)];
  }

  async #ending() {
    if (this.#client) {
      await this.#until('the end of ssh', () => this.#clientEnding);
      return this.#clientEnding;
    }
    const { pid } = this;
    const ending = await this.drvm.ending(pid, HANG_SECONDS);
    if (!ending) throw new Error('the task does not end');
    const stdout =
      this.session.form === 'job' ? this.#read('job-output') : await stack.printed(this.drvm.name, pid);
    return { code: ending.exitCode, stdout };
  }

  async #launch(line: string): Promise<number> {
    const { form, number } = this.session;
    const { name, nodes, top, isPersonal } = this.drvm;
    const started = () => this.#until('the start', () => this.#has('paused-0'));
    if (form === 'task') {
      const container = isPersonal ? ['apptainer', 'exec', `${top}/python.sif`] : [];
      return (
        await startTask(stack, name, [...container, 'bash', '-c', line], { node: nodes[(number >> 2) % 2] })
      ).pid;
    }
    if (form === 'job') {
      const script = `#!/bin/bash\n#SBATCH --mem=128M ${isPersonal ? '--tmp=100M' : ''} -o ${top}/${this.name}/job-output\n${line}\n`;
      const job = await rest('POST', `drvms/${name}/jobs`, { script });
      await started();
      return eventually(
        'the job has a task',
        async () => (await rest('GET', `drvms/${name}/jobs/${job.number}`)).pids[0],
      );
    }
    this.#client = begin(`${form} ${name}@drvs ${form === 'ssh -T' ? `'${line}'` : ''}`, this.user);
    this.#client.ended.then((ending) => {
      this.#clientEnding = ending;
    });
    if (form === 'ssh -tt') this.#client.type(`${line}; exit\n`);
    await started();
    return (await this.drvm.tasks()).find(({ command }) => command === `login (${this.user})`).pid;
  }

  #has = (file: string) => existsSync(join(this.#folder, file));
  #read = (file: string) => textOf(join(this.#folder, file));

  async #until(what: string, condition: () => unknown): Promise<void> {
    for (let polls = 1; !condition(); polls++) {
      if (polls * POLL_MS > HANG_SECONDS * 1_000) throw new Error(`the session hangs before ${what}`);
      const ending =
        (!this.session.logsOut && this.#clientEnding) ||
        (this.pid && polls % POLLS_PER_REQUEST === 0 && (await this.drvm.ending(this.pid, 1)));
      if (ending && !condition())
        throw new Error(`ended before ${what}: ${JSON.stringify(ending).slice(-400)}`);
      await sleep(POLL_MS);
    }
  }

  async #unlessFailed<T>(work: () => Promise<T>): Promise<T | undefined> {
    try {
      return this.failure ? undefined : await work();
    } catch (error) {
      this.failure = error.message;
    }
  }
}
