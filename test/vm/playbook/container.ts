// The bare system under systemd-nspawn, at native speed. Under emulation, the API needs five minutes to start and its transactions time out.
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { parseCgroupMounts, parseOwnCgroups } from '../../../libs/dvos/src/host/cgroups/detect.js';
import { eventually } from '../../support/stack.js';
import { BARE_SYSTEM } from './bare-system.js';

const ENVIRONMENT = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1' };
/** The mounts end with the namespace. $1: the system; $2: the name; $3: the address; $4: more of /etc/fstab; then options of nspawn */
const BOOT = `for group in $GROUPS_TO_JOIN; do mkdir -p $group; echo $$ >$group/cgroup.procs; done
mkdir -p upper work root; mount -t overlay -o lowerdir=$1,upperdir=upper,workdir=work overlay root
printf '[Match]\\nName=host0\\n[Network]\\nAddress=%s/24\\n' "$3" >root/etc/systemd/network/10.network
echo "127.0.0.1 localhost $2" >root/etc/hosts
[ -e upper/etc/fstab ] || echo "$4" >root/etc/fstab
name=$2; shift 4
exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --link-journal=no --resolv-conf=off --machine="$name" --network-bridge=lan --directory=root "$@"`;

const AGENT_CONTROLLERS = ['cpu', 'cpuacct', 'memory', 'pids'];
/** The hierarchies in which a container gets a control group of its own, with the group of this process in each. */
const HIERARCHIES = parseCgroupMounts(readFileSync('/proc/self/mounts', 'utf8')).flatMap(
  ({ version, path, controllers }) => {
    const used = controllers.filter((name) => [...AGENT_CONTROLLERS, 'name=systemd'].includes(name));
    if (version === 1 && used.length === 0) return [];
    const own = parseOwnCgroups(readFileSync('/proc/self/cgroup', 'utf8')).get(used[0] ?? '');
    return { group: join(path, own), controllers: used };
  },
);
/** An agent's containers can mount /proc and /sys only where whole ones are visible. Version 1 keeps its controllers from version 2. */
const NODE_MOUNTS = [
  'proc /run/whole/proc proc defaults',
  'sysfs /run/whole/sys sysfs defaults',
  ...HIERARCHIES.filter(({ controllers }) => AGENT_CONTROLLERS.includes(controllers[0])).map(
    ({ controllers }) => `cgroup /run/cgroup-v1/${controllers[0]} cgroup ${controllers}`,
  ),
].join('\n');

interface Options {
  /** Folders of this machine, by their path in the container. */
  binds?: Record<string, string>;
  /** It can run an agent with `linux` DRVMs. */
  isNode?: boolean;
}

export class Container {
  readonly #folder: string;
  readonly #groups: string[];
  #nspawn: ChildProcess;

  /** @param enter a command that runs it in the network namespace with the bridge `lan` */
  constructor(
    folder: string,
    readonly name: string,
    readonly address: string,
    private readonly enter: string[],
    private readonly options: Options = {},
  ) {
    this.#folder = join(folder, name);
    this.#groups = HIERARCHIES.map(({ group }) => join(group, `${basename(folder)}-${name}`));
    mkdirSync(this.#folder);
    this.#boot();
  }

  #boot() {
    const { binds = {}, isNode } = this.options;
    const command = [
      ...[...this.enter, 'unshare', '--mount', 'sh', '-ec', BOOT, 'sh'],
      ...[BARE_SYSTEM, this.name, this.address, isNode ? NODE_MOUNTS : ''],
      ...Object.entries(binds).map(([target, source]) => `--bind=${source}:${target}`),
      ...(isNode ? ['--capability=all'] : []),
    ];
    this.#nspawn = spawn('setpriv', ['--pdeathsig', 'TERM', ...command], {
      cwd: this.#folder,
      env: { ...ENVIRONMENT, GROUPS_TO_JOIN: this.#groups.join(' '), SYSTEMD_SECCOMP: isNode ? '0' : '1' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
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

  /** Ends all its processes at once, as a power cut does. */
  async crash() {
    process.kill(Number(this.#init()), 'SIGKILL');
    await once(this.#nspawn, 'exit');
  }

  /** Boots the bare system in its place. */
  async reinstall() {
    await this[Symbol.asyncDispose]();
    rmSync(join(this.#folder, 'upper'), { recursive: true });
    await this.reboot();
  }

  #init() {
    const { pid } = this.#nspawn;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    if (readFileSync(`/proc/${init}/comm`, 'utf8') !== 'systemd\n') throw new Error(`${this.name} is not up`);
    return init;
  }

  /** As root. @returns its output, unless it fails */
  async sh(script: string) {
    const command = ['--target', this.#init(), '--all', 'sh', '-ec', `exec 2>&1 </dev/null\n${script}`];
    const options = { env: ENVIRONMENT, maxBuffer: 64 << 20 };
    const { stdout } = await promisify(execFile)('nsenter', command, options).catch((error) => {
      throw new Error(`${this.name}: ${script}\n${error.stdout}`);
    });
    return stdout;
  }

  /** The signal shuts the system down in order. */
  async [Symbol.asyncDispose]() {
    if (this.#nspawn.kill('SIGTERM')) await once(this.#nspawn, 'exit');
    for (const group of this.#groups.filter(existsSync))
      execFileSync('find', [group, '-type', 'd', '-delete']);
  }
}
