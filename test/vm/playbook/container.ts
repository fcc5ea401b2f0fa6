// The bare system under systemd-nspawn, at native speed. Under emulation, the API needs five minutes to start and its transactions time out.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../../support/stack.js';
import { BARE_SYSTEM } from './bare-system.js';

const ENVIRONMENT = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1' };
/** The mounts end with the namespace. $1: the system; $2: the name; $3: the address */
const BOOT = `mkdir -p upper work root; mount -t overlay -o lowerdir=$1,upperdir=upper,workdir=work overlay root
printf '[Match]\\nName=host0\\n[Network]\\nAddress=%s/24\\n' "$3" >root/etc/systemd/network/10.network
echo "127.0.0.1 localhost $2" >root/etc/hosts
exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --link-journal=no --resolv-conf=off --machine="$2" --network-bridge=lan --directory=root`;

export class Container {
  readonly #folder: string;
  #nspawn: ChildProcess;

  /** @param enter a command that runs it in the network namespace with the bridge `lan` */
  constructor(
    folder: string,
    readonly name: string,
    readonly address: string,
    private readonly enter: string[],
  ) {
    this.#folder = join(folder, name);
    mkdirSync(this.#folder);
    this.#boot();
  }

  #boot() {
    const command = [...this.enter, 'unshare', '--mount', 'sh', '-ec', BOOT, 'sh'];
    this.#nspawn = spawn(
      'setpriv',
      ['--pdeathsig', 'TERM', ...command, BARE_SYSTEM, this.name, this.address],
      {
        cwd: this.#folder,
        env: ENVIRONMENT,
        stdio: ['ignore', 'ignore', 'inherit'],
      },
    );
  }

  async untilUp() {
    await eventually(`${this.name} boots`, () =>
      this.sh('systemctl is-system-running --wait | grep -E "running|degraded"').catch(() => false),
    );
  }

  async reboot() {
    await this[Symbol.asyncDispose]();
    this.#boot();
    await this.untilUp();
  }

  /** As root. @returns its output, unless it fails */
  async sh(script: string) {
    const { pid } = this.#nspawn;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    if (readFileSync(`/proc/${init}/comm`, 'utf8') !== 'systemd\n') throw new Error(`${this.name} is not up`);
    const command = ['--target', init, '--all', 'sh', '-ec', `exec 2>&1 </dev/null\n${script}`];
    const options = { env: ENVIRONMENT, maxBuffer: 64 << 20 };
    const { stdout } = await promisify(execFile)('nsenter', command, options).catch((error) => {
      throw new Error(`${this.name}: ${script}\n${error.stdout}`);
    });
    return stdout;
  }

  /** The signal shuts the system down in order. */
  async [Symbol.asyncDispose]() {
    if (this.#nspawn.kill('SIGTERM')) await once(this.#nspawn, 'exit');
  }
}
