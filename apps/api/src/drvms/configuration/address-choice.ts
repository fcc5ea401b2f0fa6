import {
  type CampusAddress,
  DrvsError,
  ipv4ToNumber,
  type Localizable,
  msg,
  numberToIpv4,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { Database } from '../../platform/database/database.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import type { DrvmRow } from '../model/drvm-view.js';

/** Each takes a probe of the segment. */
const MAX_TRIED = 8;
/** A node may have to download arping and conntrack. */
const CHECK_TIMEOUT_MS = 120_000;

type Candidate = Omit<CampusAddress, 'ports'>;

const refusal = (message: Localizable, options: { hint: Localizable; cause?: unknown }): DrvsError =>
  new DrvsError('StateConflict', message, { field: 'address', ...options });

/** Finds an address of the cluster's range that no DRVM has and no host responds to. */
@Injectable()
export class AddressChoice {
  constructor(
    private readonly database: Database,
    private readonly settings: SettingsService,
    private readonly links: AgentLinks,
  ) {}

  /** @param wanted an address, or `auto`. @throws DrvsError StateConflict */
  async choose(drvm: DrvmRow, wanted: string): Promise<Candidate> {
    if (drvm.linuxNumber === null)
      throw refusal(msg`only linux and vm DRVMs can have an address`, {
        hint: msg`Publish a port of a node instead.`,
      });
    const range = await this.settings.get('network.addresses');
    if (range === null)
      throw refusal(msg`DRVS has no range of addresses`, {
        hint: msg`Give it one: the setting network.addresses.`,
      });
    const { first, last, ...segment } = range;
    const rows = await this.database.unrestricted.drvm.findMany({
      where: { address: { not: null } },
      select: { address: true },
    });
    const taken = new Set(rows.map(({ address }) => address));
    const all = Array.from({ length: ipv4ToNumber(last) - ipv4ToNumber(first) + 1 }, (_, nth) =>
      numberToIpv4(ipv4ToNumber(first) + nth),
    );
    const free = all.filter((address) => !taken.has(address) && ['auto', address].includes(wanted));
    if (free.length === 0)
      throw refusal(
        wanted === 'auto'
          ? msg`all addresses from ${first} to ${last} are taken`
          : msg`${wanted} is not a free address from ${first} to ${last}`,
        { hint: msg`Take one from another DRVM, or widen the setting network.addresses.` },
      );
    const tried = free.slice(0, MAX_TRIED);
    for (const address of tried)
      if (!(await this.#isInUse(drvm, { address, ...segment }))) return { address, ...segment };
    throw refusal(msg`other hosts on the segment use ${tried.join(', ')}`, {
      hint: msg`Name another address, or leave these out of the setting network.addresses.`,
    });
  }

  /** Every node of the DRVM may become the holder, so each must be on the segment. */
  async #isInUse({ slices }: DrvmRow, candidate: Candidate): Promise<boolean> {
    const checks = slices.map(async ({ node }, nth) => {
      try {
        const params = { ...candidate, probes: nth === 0 };
        return (await this.links.call(node, 'node.checkAddress', params, { timeoutMs: CHECK_TIMEOUT_MS }))
          .isInUse;
      } catch (cause) {
        const { message, hint = 'Try again.' } = DrvsError.from(cause).texts;
        throw refusal(msg`${node.name}: ${message}`, { hint, cause });
      }
    });
    return (await Promise.all(checks)).includes(true);
  }
}
