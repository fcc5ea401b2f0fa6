/** A parent in `vfork` cannot be stopped, so CRIU would keep the rest of its task paused until its own time limit. */
import { readdir, readFile } from 'node:fs/promises';
import { type Localizable, msg } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';

/** Most children of `vfork` start their program within milliseconds. */
const PATIENCE = { timeoutMs: 3_000, intervalMs: 20 };
const CLONE_VFORK = 0x4000n;
const CALLS = process.arch === 'x64' ? { clone: '56', vfork: '58' } : { clone: '220', vfork: undefined };

const read = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

/** @returns a text that stays the same for as long as the thread waits for one child */
async function vforkOf(thread: string): Promise<string | undefined> {
  if (!/\) D [^)]*$/.test(await read(`${thread}/stat`))) return undefined;
  const [call, flags] = (await read(`${thread}/syscall`)).split(' ');
  const isVfork = call === CALLS.vfork || (call === CALLS.clone && (BigInt(flags!) & CLONE_VFORK) !== 0n);
  return isVfork ? read(`${thread}/children`) : undefined;
}

/** @param pids of the host. Processes may end meanwhile. */
export async function vforkObstacle(pids: readonly number[]): Promise<Localizable | undefined> {
  for (const pid of pids) {
    for (const id of await readdir(`/proc/${pid}/task`).catch(() => [])) {
      const thread = `/proc/${pid}/task/${id}`;
      const waiting = await vforkOf(thread);
      if (waiting === undefined || (await poll(async () => (await vforkOf(thread)) !== waiting, PATIENCE)))
        continue;
      const name = (await read(`${thread}/comm`)).trim();
      return msg`its process ${name} waits in vfork; it can move once the child has started its program`;
    }
  }
  return undefined;
}
