import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { listNames, readText } from '@drvs/dvos/host';

const NET = '/sys/class/net';
/** Bonding modes in which one link's worth of traffic passes (Linux: networking/bonding). */
const ONE_LINK_MODE = /^(active-backup|broadcast) /;
/** USB Ethernet gadgets: how a BMC appears to its host. */
const BMC_DRIVER = /^DRIVER=(cdc_ether|cdc_eem|rndis_host)$/m;

/**
 * The interfaces by which traffic leaves the host. Bonds, bridges, VLANs, veths, SR-IOV virtual functions and InfiniBand
 * partitions repeat the speed and the traffic of these.
 */
export function physicalInterfaces(net = NET): string[] {
  return listNames(net).filter((name) => {
    const at = (file: string): string => join(net, name, file);
    return (
      existsSync(at('device')) &&
      !existsSync(at('device/physfn')) &&
      !existsSync(at('parent')) &&
      !listNames(at('.')).some((entry) => entry.startsWith('lower_')) &&
      !BMC_DRIVER.test(readText(at('device/uevent')) ?? '')
    );
  });
}

/** In Mbit/s; 0 when no interface reports a speed. */
export function networkCapacity(net = NET): number {
  const speedOf = (name: string): number =>
    readText(join(net, name, 'operstate')) === 'up'
      ? Math.max(0, Number(readText(join(net, name, 'speed'))) || 0)
      : 0;
  const physical = physicalInterfaces(net);
  // Inside a container all are virtual, and lead to the same host.
  if (physical.length === 0) return Math.max(0, ...listNames(net).map(speedOf));
  const links = new Map<string, number>();
  for (const name of physical) {
    if (readText(join(net, name, 'bonding_slave/state')) === 'backup') continue;
    const isOneLink = ONE_LINK_MODE.test(readText(join(net, name, 'master/bonding/mode')) ?? '');
    const link = isOneLink ? `bond ${readText(join(net, name, 'master/ifindex'))}` : name;
    links.set(link, Math.max(links.get(link) ?? 0, speedOf(name)));
  }
  return [...links.values()].reduce((sum, speed) => sum + speed, 0);
}
