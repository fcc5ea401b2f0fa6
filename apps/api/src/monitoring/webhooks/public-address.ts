import ipaddr from 'ipaddr.js';

/** IANA assigns public IPv6 addresses only from this range (RFC 4291). */
const GLOBAL_UNICAST = ipaddr.parseCIDR('2000::/3');

/**
 * A webhook goes only to public addresses, unless others are allowed: whoever may set one must not reach what only the API can.
 * An IPv4-mapped address counts as its IPv4 address.
 */
export function isPublicAddress(text: string): boolean {
  if (!ipaddr.isValid(text)) return false;
  const address = ipaddr.process(text);
  return address.range() === 'unicast' && (address.kind() === 'ipv4' || address.match(GLOBAL_UNICAST));
}
