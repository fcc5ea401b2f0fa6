// A container for the server, three QEMU guests and an administrator's desk, in one network namespace.
import { join } from 'node:path';
import { Machine } from '../site/machine.js';
import { keepLogs } from '../site/site.js';
import { BARE_SYSTEM, buildBareDisk } from './bare-system.js';
import { Container } from './container.js';
import { startDesk } from './desk.js';

const MACHINES = { files: 20, node1: 21, node2: 22 };

export async function startBareSite(resources: AsyncDisposableStack) {
  const site = await startDesk(resources);
  const { folder, network, enter } = site;
  await site.desk('truncate -s 20G pool.img');
  buildBareDisk(join(folder, 'disk.img'), Object.values(MACHINES));

  await network.ip(
    ...Object.keys(MACHINES).flatMap((name) => [
      `tuntap add ${name} mode tap`,
      `link set ${name} master lan up`,
    ]),
  );
  const head = resources.use(new Container(folder, 'head', '10.0.2.19', enter));
  const [files, ...nodes] = Object.entries(MACHINES).map(([name, number]) =>
    resources.use(
      new Machine(folder, name, number, [`tap,ifname=${name},script=no,downscript=no`], {
        system: BARE_SYSTEM,
        cpus: 1,
        enter,
        disks: name === 'files' ? [join(folder, 'pool.img')] : [],
        hasOwnNetwork: true,
      }),
    ),
  );
  await Promise.all([head, files, ...nodes].map((machine) => machine.untilUp()));
  resources.defer(() => keepLogs([head, files, ...nodes]));
  return { ...site, head, files, nodes };
}

/** Emulation can fail the burn-in check's limit on the clock, and keeps a busy agent silent for long enough to count as failed. */
export const ALLOW_FOR_EMULATION = `drvs node failures --mode off
  while drvs node list --json | grep -q '"probation": "pending"'; do sleep 5; done
  for node in node1 node2; do drvs node show $node --json | grep -q '"probation": "passed"' || drvs node accept $node; done`;
