import { readFileSync } from 'node:fs';
import { endianness } from 'node:os';
import { valueOr } from '@drvs/contracts';

/** The IPv4 addresses of this host's default routers. @param table as in /proc/net/route, which only Linux has */
export function defaultRouters(table = valueOr(() => readFileSync('/proc/net/route', 'utf8'), '')): string[] {
  return [...table.matchAll(/^\S+\t0{8}\t([0-9A-F]{8})\t/gm)].map(([, hex]) => {
    const bytes = Buffer.from(hex!, 'hex');
    return (endianness() === 'LE' ? bytes.reverse() : bytes).join('.');
  });
}
