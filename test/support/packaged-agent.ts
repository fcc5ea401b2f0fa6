/** An agent with the programs of the Debian package, in a mount namespace that shows it a host which has fetched and compiled nothing. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { programsFolder } from '@drvs/drvmm-core/host';
import { program } from '../../libs/dvos/src/host/programs.js';
import { packPrograms } from '../../scripts/package/programs.mjs';

const AGENT = join(import.meta.dirname, '../../apps/node-agent/dist/main.js');
/**
 * $1: the node's folder of programs. It keeps those that stand in for drvs-nodejs and for the packages that drvs-agent
 * recommends. CRIU stores what it has learnt about the kernel in /run.
 */
const BARE_HOST = `cd ${programsFolder()}
for kept in node-* iproute2-debian* nftables-debian* conntrack-debian*; do
  if [ -d "$kept" ]; then mkdir "$1/$kept"; mount --bind "$kept" "$1/$kept"; fi
done
cd /; mount --rbind "$1" ${programsFolder()}; mount -t tmpfs -o mode=755 tmpfs /run; shift`;

/** @returns a new folder in `parent` with what the package has in /usr/lib/drvs/programs */
export async function packagedPrograms(parent: string): Promise<string> {
  chmodSync(parent, 0o755);
  const folder = join(parent, 'packaged');
  await packPrograms(folder, { installedAt: folder, isCached: true, allowsUntested: true });
  execFileSync('chmod', ['-R', 'a+rX', folder]);
  await Promise.all([program('ip'), program('nft'), program('conntrack')]);
  return folder;
}

/**
 * @param parent receives the node's folder of programs
 * @param prelude a shell command that changes the host further
 */
export function startPackagedAgent(parent: string, env: NodeJS.ProcessEnv, prelude = ':') {
  const programs = join(mkdtempSync(join(parent, 'host-')), 'programs');
  mkdirSync(programs, { mode: 0o755 });
  const script = `${BARE_HOST}; ${prelude}; exec "$@"`;
  const args = ['--mount', 'sh', '-ec', script, 'sh', programs, process.execPath, AGENT, 'run'];
  const child = spawn('unshare', args, {
    env: { PATH: process.env.PATH, ...env },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(child, 'exit');
  return {
    programs,
    /** Also stops its containers. */
    async stop(): Promise<void> {
      child.kill('SIGUSR2');
      await ended;
    },
  };
}
