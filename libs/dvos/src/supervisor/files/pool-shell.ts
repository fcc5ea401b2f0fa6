/**
 * Runs scripts for a process that has files of the pool open, and so must not fork: the child would close them at exec,
 * which waits for a hung pool, while Node waits for the exec. This shell is started before any is open, and forks instead.
 */

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { quote } from 'shlex';
import { SHELL_OPTIONS } from '../../host/pool/pool-command.js';

export interface ScriptResult {
  /** Null when the shell has died. */
  code: number | null;
  /** The first line of its output or errors. */
  line: string;
}

/** Prints one line: the request's number, the exit code and the text. */
const DEFINE_RUN = `run() {
  id=$1; shift; text=$(/bin/sh -c "$@" 2>&1 </dev/null); code=$?
  printf '%s %s %.500s\\n' $id $code "\${text%%
*}"
}\n`;

export class PoolShell {
  readonly #pending = new Map<number, (result: ScriptResult) => void>();
  #shell: ChildProcessByStdio<Writable, Readable, null> | null = null;
  #lastId = 0;
  #isClosed = false;

  /** With `$1`, `$2` and so on. It never rejects. */
  run(script: string, ...args: string[]): Promise<ScriptResult> {
    if (this.#isClosed) return Promise.resolve({ code: null, line: 'the DRVM is stopping' });
    this.#shell ??= this.#start();
    const id = ++this.#lastId;
    // `jobs` makes the shell forget those that have ended.
    this.#shell.stdin.write(`jobs >/dev/null; run ${id} ${[script, 'sh', ...args].map(quote).join(' ')} &\n`);
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  /** Scripts that are running continue. */
  close(): void {
    this.#isClosed = true;
    this.#shell?.stdin.end();
  }

  #start(): ChildProcessByStdio<Writable, Readable, null> {
    const shell = spawn('/bin/sh', { ...SHELL_OPTIONS, stdio: ['pipe', 'pipe', 'ignore'] });
    const ended = (): void => {
      if (this.#shell !== shell) return;
      this.#shell = null;
      for (const resolve of this.#pending.values()) resolve({ code: null, line: 'its shell has ended' });
      this.#pending.clear();
    };
    shell.on('error', ended).on('exit', ended).unref();
    for (const stream of [shell.stdin, shell.stdout]) (stream as Socket).on('error', ended).unref();
    createInterface(shell.stdout).on('line', (text) => {
      const [id, code, ...words] = text.split(' ');
      this.#pending.get(Number(id))?.({ code: Number(code), line: words.join(' ') });
      this.#pending.delete(Number(id));
    });
    shell.stdin.write(DEFINE_RUN);
    return shell;
  }
}
