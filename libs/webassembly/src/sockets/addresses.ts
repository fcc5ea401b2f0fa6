/** IPv4 addresses as numbers, the first byte the highest. */

/** Of shared address space (RFC 6598), which no host outside is asked for: the DRVM's node of index n has 100.64.0.1 + n. */
const FIRST_NODE = 0x64400001;
const MAX_NODES = 1024;
export const ANY_ADDRESS = 0;
export const LOOPBACK = 0x7f000001;

export const addressOfNode = (index: number): number => FIRST_NODE + index;

/** The index of the node whose address it is; null: another network's. */
export function nodeOfAddress(address: number): number | null {
  const index = (address >>> 0) - FIRST_NODE;
  return index >= 0 && index < MAX_NODES ? index : null;
}

/** Every node of the DRVM, and only they, can be reached by 127.0.0.0/8 and 0.0.0.0. */
export const isLoopback = (address: number): boolean => address >>> 24 === 127 || address === ANY_ADDRESS;

export const formatAddress = (address: number): string =>
  [24, 16, 8, 0].map((shift) => (address >>> shift) & 0xff).join('.');

/** @returns undefined when it is not four numbers */
export function parseAddress(text: string): number | undefined {
  const parts = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(text)?.slice(1).map(Number);
  if (parts === undefined || parts.some((part) => part > 255)) return undefined;
  return parts.reduce((address, part) => address * 256 + part, 0);
}
