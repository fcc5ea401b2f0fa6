// Node processes in network namespaces of their own, which run the functions that a test sends them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { execute, program } from '../../libs/dvos/src/host/programs.js';

const LOAD_SOURCES = ['--import', join(import.meta.dirname, '../runner/setup.mjs')];

const SERVE = `
const state = { net: require('node:net'), dgram: require('node:dgram'), once: require('node:events').once };
process.on('disconnect', () => process.exit());
process.on('message', async ({ id, source, args }) => {
  try {
    process.send({ id, result: await eval(source)(state, ...args) });
  } catch (error) {
    process.send({ id, error: error.code + ': ' + error.message });
  }
});`;

export class Host {
  #child;
  #calls = new Map();
  #nextId = 0;

  /** @param enter the command that gives the process its namespaces */
  constructor(enter = ['unshare', '--net'], { loadsSources = false } = {}) {
    const node = [
      process.execPath,
      ...(loadsSources ? LOAD_SOURCES : []),
      '--input-type=commonjs',
      '-e',
      SERVE,
    ];
    this.#child = spawn(enter[0], [...enter.slice(1), ...node], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    this.#child.on('message', ({ id, result, error }) => {
      const call = this.#calls.get(id);
      this.#calls.delete(id);
      if (error === undefined) call.resolve(result);
      else call.reject(new Error(error));
    });
  }

  static async start(...args) {
    const host = new Host(...args);
    await host.run(() => {});
    return host;
  }

  get pid() {
    return this.#child.pid;
  }

  /** `work` gets an object that lasts as long as the process, then `args`. It cannot use the test's variables. */
  run(work, ...args) {
    const id = this.#nextId++;
    this.#calls.set(id, Promise.withResolvers());
    this.#child.send({ id, source: work.toString(), args });
    return this.#calls.get(id).promise;
  }

  async program(name, args, input) {
    return execute('nsenter', [`--target=${this.pid}`, '--net', await program(name), ...args], { input });
  }

  ip(...commands) {
    return this.program('ip', ['-batch', '-'], `${commands.join('\n')}\n`);
  }

  async kill() {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}
