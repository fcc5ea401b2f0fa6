// A DRVM with a slice on both nodes, whose /home has programs/sessions. Tests reach its files in the pool.
import {
  chmodSync,
  chownSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  statSync,
  writeSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { operate, putFile, succeed } from '../../support/drvm-files.js';
import { ROOT } from '../../support/stack.js';
import { rest, stack } from '../interactive/site.js';

export const PROGRAMS = join(ROOT, 'test/e2e/programs/sessions');
export const NODES = ['node1', 'node2'];
export type Drvm = Awaited<ReturnType<typeof createDrvm>>;

/** Prints at once, not when the test ends. */
export const print = (text: string) => writeSync(2, `${text}\n`);
export const textOf = (path: string) => (existsSync(path) ? readFileSync(path, 'utf8') : '');

export const tally = (texts: string[]): string[] =>
  [...Map.groupBy(texts, (text) => text.replace(/\d+/g, 'N')).values()]
    .sort((a, b) => b.length - a.length)
    .map((alike) => `  ${alike.length} × ${alike[0]}`);

/** @param image a SIF file. With it, the DRVM has personal accounts, its jobs have scratch disks, and its plain tasks are containers. */
export async function createDrvm(name: string, image?: Buffer, nodes = NODES) {
  const path = `drvms/${name}`;
  await succeed(stack, 'drvms', {
    name,
    tenant: 'fisica',
    dvos: 'linux',
    nodes,
    cpu: 4,
    memoryMiB: 1_536,
    accounts: image ? 'personal' : 'shared',
  });
  const top = image ? '/home/shared' : '/home';
  const home = join(stack.data, 'pool/drvms', (await rest('GET', path)).id, top);
  if (image) await putFile(stack, name, `${top}/python.sif`, image);
  for (const file of globSync(`${PROGRAMS}/*.py`))
    await putFile(stack, name, `${top}/${basename(file)}`, readFileSync(file));
  const { uid, gid } = statSync(join(home, 'session.py'));

  /** @returns why the operation failed, if it did */
  async function attempt(action: string, body = {}): Promise<string | undefined> {
    const { state, error } = await operate(stack, 'POST', `${path}/${action}`, body).catch((error) => ({
      error,
    }));
    return state === 'succeeded' ? undefined : (error?.message ?? state);
  }

  return {
    name,
    nodes,
    top,
    isPersonal: image !== undefined,
    attempt,
    tasks: () => stack.list(`${path}/processes`),
    /** The task may have ended already. */
    kill: (pid: number) => stack.rest('POST', `${path}/processes/${pid}/kill`, { signal: 'SIGKILL' }),
    delete: () => operate(stack, 'DELETE', path),
    makeFolder(folder: string): string {
      mkdirSync(join(home, folder));
      chownSync(join(home, folder), uid, gid);
      chmodSync(join(home, folder), 0o775);
      return join(home, folder);
    },
    /** @returns why the task stayed, if it did */
    async move(pid: number) {
      const { node } = await rest('GET', `${path}/processes/${pid}`);
      return attempt(`processes/${pid}/migrate`, { to: nodes.find((other) => other !== node) });
    },
    /** @returns null if the task still runs after that time */
    async ending(pid: number, seconds: number) {
      const ending = await rest('GET', `${path}/processes/${pid}/wait?timeoutSeconds=${seconds}`);
      return typeof ending?.exitCode === 'number' ? ending : null;
    },
  };
}
