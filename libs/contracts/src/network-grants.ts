/** What the programs of a DRVM may reach outside it, and who may reach them. */

import { z } from 'zod';
import { AllowedSources, CampusAddress } from './campus-address.js';
import { MAX_SITE_FOLDERS, SiteFolder } from './site-folder.js';

/** Ports of a node that one DRVM can be given. */
export const PORTS_PER_CONTAINER = 64;
/** In place of an address range: every host that is reached by public addresses. */
export const INTERNET = 'internet';
/** Reserved or private (IANA's special-purpose registry, RFC 6890): what `internet` does not mean. */
export const NOT_INTERNET = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '224.0.0.0/4',
  '240.0.0.0/4',
];

/** `internet`, or addresses as 10.1.0.0/16. */
export const OutboundRange = z
  .string()
  .refine((text) => text === INTERNET || isRange(text), 'write `internet`, or a range as 10.1.0.0/16');

function isRange(text: string): boolean {
  const parts = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\/(\d{1,2})$/.exec(text)?.slice(1).map(Number);
  return parts !== undefined && parts.slice(0, 4).every((part) => part <= 255) && parts[4]! <= 32;
}

/** What the site gives to the native programs of all of a tenant's DRVMs. */
export const SiteAccess = z.object({
  folders: z.array(SiteFolder).max(MAX_SITE_FOLDERS),
  /** Besides the DRVM's own grant. */
  outbound: z.array(OutboundRange).max(64),
  proxy: z
    .string()
    .max(255)
    .regex(
      /^https?:\/\/[\w.-]+(:\d{1,5})?\/?$/,
      'write a URL without a password, such as http://proxy.example.org:3128',
    )
    .nullable(),
});
export type SiteAccess = z.infer<typeof SiteAccess>;

/** What the DRVM's programs may do besides speaking to each other. Nothing unless it is said here. */
export const NetworkGrants = z.object({
  /** Hosts that its programs may connect to by TCP, through this node. */
  outbound: z.array(OutboundRange).max(64),
  /** Ports of this node: who connects to `port` is connected to port `to` of the DRVM. */
  publish: z
    .array(z.object({ port: z.int().min(1).max(65_535), to: z.int().min(1).max(65_535) }))
    .max(PORTS_PER_CONTAINER),
  /** Like `publish`, for some clients only. An earlier release knows no sources, and so opens none of these. */
  restricted: z
    .array(
      z.object({ port: z.int().min(1).max(65_535), to: z.int().min(1).max(65_535), from: AllowedSources }),
    )
    .max(PORTS_PER_CONTAINER)
    .optional(),
  address: CampusAddress.optional(),
});
export type NetworkGrants = z.infer<typeof NetworkGrants>;
