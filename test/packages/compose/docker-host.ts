// A machine that runs Debian's Docker: namespaces and cgroups of its own on this kernel. This machine's firewall and
// interfaces stay as they are.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { parseCgroupMounts } from '../../../libs/dvos/src/host/cgroups/detect.js';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { type BaseImage, CACHE, dockerHost } from './systems.js';

const ENVIRONMENT = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root' };
/** The address at which slirp4netns forwards DNS queries. */
const RESOLVER = '10.0.2.3';
/** The checkout's place on the host, where commands run. */
const WORK = '/srv/drvs';

function createCgroups(name: string): string[] {
  return parseCgroupMounts(readFileSync('/proc/self/mounts', 'utf8')).map(({ path }) => {
    const group = join(path, name);
    mkdirSync(group);
    // A new cpuset of cgroup v1 is empty, and accepts no process.
    for (const file of ['cpuset.cpus', 'cpuset.mems'].filter((file) => existsSync(join(path, file))))
      writeFileSync(join(group, file), readFileSync(join(path, file)));
    return group;
  });
}

/** Resolves at the first output on `stream`. */
function signalOf(child: ChildProcess, stream): Promise<unknown> {
  return new Promise((resolve, reject) => {
    stream.once('data', resolve);
    child.once('exit', (code) => reject(new Error(`${child.spawnargs.join(' ')} exited with ${code}`)));
  });
}

export class DockerHost {
  private constructor(
    private readonly unshare: ChildProcess,
    private readonly folder: string,
    private readonly cgroups: string[],
    readonly pid: number,
  ) {}

  /**
   * @param shared a folder that the host sees as /mnt
   * @param dockerData keeps images and the build cache for later runs
   */
  static async start(shared: string, dockerData?: string): Promise<DockerHost> {
    const system = await dockerHost();
    const folder = mkdtempSync(join(CACHE, 'machine-'));
    const data = dockerData ?? join(folder, 'docker');
    mkdirSync(data, { recursive: true });
    const cgroups = createCgroups(`drvs-compose-${folder.slice(-6)}`);
    const enterCgroups = `for group in ${cgroups.join(' ')}; do echo $$ > $group/cgroup.procs; done; exec "$@"`;
    const namespaces = ['--mount', '--net', '--uts', '--ipc', '--cgroup', '--pid', '--kill-child'];
    const boot = ['sh', join(import.meta.dirname, 'boot.sh'), system, folder, data, shared];
    const unshare = spawn('sh', ['-ec', enterCgroups, 'sh', 'unshare', ...namespaces, ...boot], {
      env: ENVIRONMENT,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await signalOf(unshare, unshare.stdout);
    const pid = Number(readFileSync(`/proc/${unshare.pid}/task/${unshare.pid}/children`, 'utf8'));
    const host = new DockerHost(unshare, folder, cgroups, pid);
    mkdirSync(host.path(WORK));
    writeFileSync(host.path('/etc/resolv.conf'), `nameserver ${RESOLVER}\n`);
    await host.sh(
      `timeout 120 sh -c 'until docker info; do sleep 0.5; done' > /dev/null 2>&1 || ! tail /var/log/docker.log`,
    );
    return host;
  }

  /** Where this machine sees a file of the host. */
  path(file: string): string {
    return `/proc/${this.pid}/root${file}`;
  }

  /** Runs a shell script in `WORK`. @returns its standard output */
  async sh(script: string, ...args: string[]): Promise<string> {
    const command = ['--target', `${this.pid}`, '--all', 'sh', '-ec', `cd ${WORK}\n${script}`, 'sh', ...args];
    const running = promisify(execFile)('nsenter', command, { env: ENVIRONMENT, maxBuffer: 64 << 20 });
    running.child.stdin.end();
    const { stdout } = await running.catch((error) => {
      throw new Error(`${script} failed:\n${error.stdout.slice(-6000)}${error.stderr.slice(-6000)}`);
    });
    return stdout;
  }

  /** Copies the files that git tracks or would add, as a fresh clone has them. */
  async copyCheckout(): Promise<void> {
    const copy =
      'git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -xC "$0"';
    await promisify(execFile)('sh', ['-c', copy, this.path(WORK)], { cwd: join(CACHE, '../..') });
  }

  /** An image that an earlier run imported is kept, since a new one would invalidate the build cache. @returns its name */
  async importImage({ archive, changes }: BaseImage): Promise<string> {
    const name = `localhost/${basename(archive, '.tar')}:${createHash('sha256').update(changes.join()).digest('hex').slice(0, 8)}`;
    if ((await this.sh('docker images --quiet "$1"', name)) !== '') return name;
    await copyFile(archive, this.path('/tmp/image.tar'));
    await this.sh(
      'docker import "$@"',
      ...changes.map((change) => `--change=${change}`),
      '/tmp/image.tar',
      name,
    );
    return name;
  }

  /** Runs `work` with a route to the package mirrors. At other times the host reaches only the hosts that it is wired to. */
  async online<T>(work: () => Promise<T>): Promise<T> {
    const options = ['--configure', '--mtu=65520', '--disable-host-loopback', '--ready-fd=3', '--exit-fd=0'];
    const slirp = spawn(await program('slirp4netns'), [...options, `${this.pid}`, 'tap0'], {
      stdio: ['pipe', 'ignore', 'ignore', 'pipe'],
    });
    const exited = once(slirp, 'exit');
    try {
      await signalOf(slirp, slirp.stdio[3]);
      return await work();
    } finally {
      slirp.kill();
      await exited;
    }
  }

  /** Joins two hosts by a cable, as `eth0` of each. */
  async wire(address: string, other: DockerHost, otherAddress: string): Promise<void> {
    const end = ({ pid }: DockerHost) => ['name', 'eth0', 'netns', `${pid}`];
    const add = ['ip', 'link', 'add', ...end(this), 'type', 'veth', 'peer', ...end(other)];
    await promisify(execFile)('nsenter', ['--target', `${this.pid}`, '--net', ...add]);
    const configure = 'ip address add "$1/24" dev eth0; ip link set eth0 up';
    await Promise.all([this.sh(configure, address), other.sh(configure, otherAddress)]);
  }

  async stop(): Promise<void> {
    const exited = once(this.unshare, 'exit');
    this.unshare.stdin.end();
    await exited;
    for (const group of this.cgroups) {
      const below = globSync('**/cgroup.procs', { cwd: group }).map((file) => join(group, file, '..'));
      for (const folder of below.sort().reverse()) rmdirSync(folder);
    }
    rmSync(this.folder, { recursive: true });
  }
}
