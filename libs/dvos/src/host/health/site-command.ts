/** Runs a program that the node's owner has named in the agent's settings: the health command, the prolog or the epilog. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type Localizable, MAX_REASON_CHARACTERS, messageOf, msg, valueOr } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { SHELL_OPTIONS } from '../pool/pool-command.js';

/** Longer than NHC's own watchdog. An epilog and the next prolog together fit into the time limit of a task's start. */
const TIMEOUT_MS = 50_000;
/** A process that the command has left behind may keep its output open. */
const LAST_OUTPUT_MS = 200;
const KEPT_OUTPUT_CHARACTERS = 4_096;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/**
 * Slurm ignores the exit code of a health command, so scripts for it drain their node with `scontrol`. Here that fails the run.
 * They first ask `sinfo` whether the node is drained already. It always says no, so that every run states its verdict.
 */
const SLURM_COMMANDS = {
  scontrol: `#!/bin/sh
state= reason='no reason given' node=$SLURMD_NODENAME
for word; do
  case $(printf %s "$word" | tr '[:upper:]' '[:lower:]') in
    state=drain* | state=down | state=fail*) state=drain ;;
    state=resume | state=undrain | state=idle) state=resume ;;
    reason=*) reason=\${word#*=} ;;
    node=* | nodename=*) node=\${word#*=} ;;
  esac
done
host=$(uname -n)
case \${node%%.*} in "$SLURMD_NODENAME" | "\${host%%.*}") ;; *) state= ;; esac
case $1:$state in
  update:drain) printf '%s\\n' "$reason" >"$DRVS_DRAIN_FILE" ;;
  update:resume) ;;
  *) echo 'scontrol: on a node, DRVS supports only update NodeName=THIS_NODE State=DRAIN|RESUME' >&2; exit 1 ;;
esac
`,
  sinfo: `#!/bin/sh
case $* in
  *'%t %E'*) echo 'idle none' ;;
  *) echo "sinfo: on a node, DRVS supports only -o '%t %E'" >&2; exit 1 ;;
esac
`,
};

export class SiteCommands {
  #installed: Promise<void> | undefined;

  /** @param folder the agent's own, for Slurm's commands */
  constructor(
    private readonly folder: string,
    private readonly nodeName: string,
    private readonly timeoutMs = TIMEOUT_MS,
  ) {}

  /** Does not reject. @returns why the command has failed, or undefined */
  async run(
    command: readonly string[],
    variables: Record<string, string> = {},
  ): Promise<Localizable | undefined> {
    const stop = new AbortController();
    const running = this.#run(command, variables, stop.signal).catch(
      (error: unknown) => msg`${command[0]} cannot be run: ${messageOf(error)}`,
    );
    const ended = await within(
      this.timeoutMs,
      running.then((failure) => ({ failure })),
    );
    if (ended) return ended.failure;
    stop.abort();
    return msg`${command[0]} did not end within ${this.timeoutMs / 1_000} s`;
  }

  async #run(
    [program = '', ...args]: readonly string[],
    variables: Record<string, string>,
    stop: AbortSignal,
  ): Promise<Localizable | undefined> {
    const exposed = (await exposedPartOf(program)) ?? (await exposedPartOf(await realpath(program)));
    if (exposed) return msg`${program} was not run, because another user can change ${exposed}`;
    await this.#install();
    stop.throwIfAborted();
    const drainFile = join(this.folder, `drain-${randomUUID()}`);
    const child = spawn(program, args, {
      cwd: '/',
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        ...variables,
        PATH: `${this.folder}:${SHELL_OPTIONS.env.PATH}`,
        SLURMD_NODENAME: this.nodeName,
        // NHC sets a PATH of its own.
        SLURM_SCONTROL: join(this.folder, 'scontrol'),
        SLURM_SINFO: join(this.folder, 'sinfo'),
        DRVS_DRAIN_FILE: drainFile,
      },
    });
    stop.addEventListener('abort', () => valueOr(() => process.kill(-child.pid!, 'SIGKILL'), false));
    let output = '';
    const streams = [child.stdout, child.stderr];
    for (const stream of streams)
      stream.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(-KEPT_OUTPUT_CHARACTERS);
      });
    const closed = new Promise((resolve) => child.once('close', resolve));
    const [code, signalName] = await once(child, 'exit');
    await within(LAST_OUTPUT_MS, closed);
    for (const stream of streams) stream.destroy();
    const drained = await readFile(drainFile, 'utf8').catch(() => undefined);
    await rm(drainFile, { force: true });
    if (drained === undefined && code === 0) return undefined;
    return lastLineOf(drained ?? output) ?? msg`${program} ended with the status ${signalName ?? code}`;
  }

  #install(): Promise<void> {
    const install = async (): Promise<void> => {
      await rm(this.folder, { recursive: true, force: true });
      await mkdir(this.folder, { recursive: true, mode: 0o700 });
      for (const [name, script] of Object.entries(SLURM_COMMANDS))
        await writeFile(join(this.folder, name), script, { mode: 0o700 });
    };
    this.#installed ??= install().catch((error: unknown) => {
      this.#installed = undefined;
      throw error;
    });
    return this.#installed;
  }
}

/** The file, or the first folder above it, that somebody other than root and the agent's user could change. */
async function exposedPartOf(path: string): Promise<string | undefined> {
  for (let part = path; ; part = dirname(part)) {
    const { uid, mode } = await stat(part);
    const isOpen = (mode & WRITABLE_BY_OTHERS) !== 0 && (part === path || (mode & STICKY) === 0);
    if (isOpen || ![0, process.getuid?.()].includes(uid)) return part;
    if (part === dirname(part)) return undefined;
  }
}

const lastLineOf = (text: string): string | undefined =>
  text
    .split('\n')
    .map((line) => line.replace(/[\p{Cc}\s]+/gu, ' ').trim())
    .findLast(Boolean)
    ?.slice(0, MAX_REASON_CHARACTERS)
    .toWellFormed();
