/** Keeps native/router running in a slice's network: DHCP, time, and connections to the ports of guests. */

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type ContainerSpec, taskAddress } from '@drvs/contracts';
import { DNS_ADDRESS, ROUTER_ADDRESS, relayAddress, TASK_MTU } from '../../host/network/addresses.js';
import type { Daemon } from '../../host/network/daemon.js';
import type { Namespace } from '../../host/network/namespace.js';
import { listeningPaths } from '../../host/network/unix-sockets.js';
import { routerProgram } from '../../supervisor/host/init-program.js';
import { hostUid } from '../../supervisor/host/spec.js';
import { ROUTER_SOCKET } from '../protocol.js';

export async function ensureRouter(
  daemon: Daemon,
  namespace: Namespace,
  sockets: string,
  spec: ContainerSpec,
): Promise<void> {
  if (daemon.running?.key === namespace.path) return;
  const source = relayAddress(spec.index);
  const socket = join(sockets, ROUTER_SOCKET);
  const args = [sockets, hostUid(spec), ROUTER_ADDRESS, DNS_ADDRESS, taskAddress(0), source, TASK_MTU];
  await namespace.batch('ip', [`address replace ${source}/32 dev lo`]);
  rmSync(socket, { force: true });
  const command = ['nsenter', `--net=${namespace.path}`, await routerProgram(), ...args.map(String)];
  const isReady = async (pid: number): Promise<boolean> =>
    existsSync(socket) && listeningPaths(pid).includes(`/${ROUTER_SOCKET}`);
  await daemon.start(namespace.path, command, isReady);
}
