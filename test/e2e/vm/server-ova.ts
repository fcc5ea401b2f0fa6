import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { debianMirror, installOnce } from '@drvs/drvmm-core/host';
import { startChild } from '../../../libs/dvos/src/host/images/child.js';
import { hostEnvironment, program } from '../../../libs/dvos/src/host/programs.js';

/** Builds the OVA of build-server.sh once for each machine. @returns its path */
export async function serverOva() {
  const script = readFileSync('test/e2e/vm/build-server.sh', 'utf8');
  const cwd = `/var/cache/drvs-tests/guests/${createHash('sha256').update(script).digest('hex').slice(0, 16)}`;
  await installOnce(cwd, async () => {
    mkdirSync(cwd);
    const args = [await program('mmdebstrap'), await program('qemu-img'), await debianMirror()];
    const command = ['--mount', '--pid', '--kill-child', '--mount-proc', 'sh', '-c', script, 'sh', ...args];
    await startChild('unshare', command, { cwd, env: { ...process.env, ...hostEnvironment() } }).done;
  });
  return `${cwd}/server.ova`;
}
