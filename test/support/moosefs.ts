/**
 * A MooseFS cluster whose servers and clients each have their own network and mount namespaces. The host sees none of
 * its mounts, and its processes die with the test's, which aborts their FUSE connections: no mount can stay hung.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { program } from '../../libs/dvos/src/host/programs.js';
import { until } from './cluster.js';

const SERVER = '10.0.0.1';
/** Not allocated. A chunk server wants 640 MiB free for each write in progress. */
const DISK_SIZE = '64g';
const ENV = { PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const PASS_LISTENER = `const server = require('net').createServer().listen(80, '${SERVER}', () => process.send('', server, process.exit))`;

async function end(child: ChildProcess | undefined): Promise<void> {
  if (child?.exitCode === null && child.signalCode === null && child.kill('SIGKILL'))
    await once(child, 'exit');
}

export class Host {
  readonly #daemons: ChildProcess[] = [];

  private constructor(
    private readonly holder: ChildProcess,
    readonly address: string,
  ) {}

  static async start(address: string): Promise<Host> {
    const holder = spawn('unshare', ['--net', '--mount', 'sh', '-c', 'echo; read _']);
    await once(holder.stdout, 'data');
    return new Host(holder, address);
  }

  get pid(): number {
    return this.holder.pid!;
  }

  /** Runs the command that follows it on this host. */
  get enter(): string[] {
    return ['nsenter', `--target=${this.pid}`, '--net', '--mount'];
  }

  async sh(script: string): Promise<string> {
    const [file, ...args] = [...this.enter, 'sh', '-ec', script];
    return (await promisify(execFile)(file, args, { env: ENV })).stdout;
  }

  daemon(...command: string[]): ChildProcess {
    const [file, ...args] = [...this.enter, 'setpriv', '--pdeathsig=KILL', ...command];
    const output = process.env.TEST_LOG_LEVEL ? 'inherit' : 'ignore';
    this.#daemons.push(spawn(file, args, { env: ENV, stdio: ['ignore', output, output, 'ipc'] }));
    return this.#daemons.at(-1)!;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#daemons, this.holder].map(end));
  }
}

export class MooseFs {
  readonly #clients: Host[] = [];
  readonly #mounts = new Map<Host, ChildProcess>();
  #lastNumber = 1;
  #server?: Host;
  #master?: ChildProcess;
  #proxy?: Server;

  /** The same on every client. */
  readonly mountPoint: string;

  constructor(private readonly folder: string) {
    this.mountPoint = join(folder, 'pool');
  }

  async start(): Promise<void> {
    const server = await Host.start(SERVER);
    this.#server = server;
    const path = (name: string): string => join(this.folder, name);
    for (const name of ['pool', 'master', 'chunks', 'disk']) await mkdir(path(name), { recursive: true });
    const common = 'WORKING_USER=root\nWORKING_GROUP=root\nNICE_LEVEL=0\nDISABLE_OOM_KILLER=0';
    // Long timeouts: a stopped master keeps its chunk server.
    for (const [name, text] of Object.entries({
      'master/metadata.mfs': 'MFSM NEW',
      exports: '* / rw,alldirs,admin,maproot=0:0\n',
      disks: `${path('disk')}\n`,
      'master.cfg': `${common}\nDATA_PATH=${path('master')}\nEXPORTS_FILENAME=${path('exports')}\nMATOCS_TIMEOUT=600\n`,
      'chunks.cfg': `${common}\nDATA_PATH=${path('chunks')}\nHDD_CONF_FILENAME=${path('disks')}\nMASTER_HOST=${SERVER}
        MASTER_TIMEOUT=600\nMASTER_RECONNECTION_DELAY=1\n`,
    }))
      await writeFile(path(name), text);
    const ip = await program('ip');
    await server.sh(`${ip} link set lo up; ${ip} link add hub type bridge; ${ip} address add ${SERVER}/24 dev hub
      ${ip} link set hub up; mount -t tmpfs -o size=${DISK_SIZE} tmpfs ${path('disk')}`);
    this.#master = server.daemon('mfsmaster', '-f', '-c', path('master.cfg'));
    await until('the master listens', async () => (await server.sh('cat /proc/net/tcp')).includes(':24CD '));
    server.daemon('mfschunkserver', '-f', '-c', path('chunks.cfg'));
  }

  /** A new host on the cluster's network, with a mount of its own. */
  async client(): Promise<Host> {
    const number = ++this.#lastNumber;
    const host = await Host.start(`10.0.0.${number}`);
    this.#clients.push(host);
    const ip = await program('ip');
    await this.#server!.sh(
      `${ip} link add to${number} master hub up type veth peer name eth0 netns ${host.pid}`,
    );
    await host.sh(
      `${ip} link set lo up; ${ip} address add ${host.address}/24 dev eth0; ${ip} link set eth0 up`,
    );
    await this.mount(host);
    return host;
  }

  async mount(host: Host): Promise<void> {
    const { mountPoint } = this;
    const options = 'allow_other,mfsnice=0,mfsallowoomkiller,mfserroronnospace';
    this.#mounts.set(host, host.daemon('mfsmount', '-f', '-H', SERVER, '-o', options, mountPoint));
    const probe = `if [ -e ${mountPoint}/.masterinfo ]; then stat -f -c %a ${mountPoint}; fi`;
    await until('the mount has space', async () => Number(await host.sh(probe)) > 0, 120_000);
  }

  async unmount(host: Host): Promise<void> {
    await end(this.#mounts.get(host));
    await host.sh(`umount --lazy ${this.mountPoint}`);
  }

  /** Until `resume`, every access to a mount blocks. */
  hang(): void {
    this.#master?.kill('SIGSTOP');
  }

  resume(): void {
    this.#master?.kill('SIGCONT');
  }

  /** @returns the URL at which clients reach a server on the test's loopback */
  async forward(url: string): Promise<string> {
    const [, listener] = await once(this.#server!.daemon(process.execPath, '-e', PASS_LISTENER), 'message');
    this.#proxy = (listener as Server).on('connection', (client) => {
      const upstream = connect(Number(new URL(url).port), '127.0.0.1').setNoDelay();
      client.setNoDelay().pipe(upstream).pipe(client);
      client.on('error', () => upstream.destroy());
      upstream.on('error', () => client.destroy());
    });
    return `http://${SERVER}`;
  }

  async stop(): Promise<void> {
    this.#proxy?.close();
    await Promise.all([...this.#clients, this.#server].map((host) => host?.stop()));
  }
}
