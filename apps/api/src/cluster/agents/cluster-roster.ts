import { hash } from 'node:crypto';
import { Roster, type RosterReport } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { Database } from '../../platform/database/database.js';
import type { AgentLink } from './agent-link.js';

/** Time for several elections. A group whose leader has not reported for so long is founded anew. */
const LEADERLESS_MS = 30_000;
/** The reports of all other agents together cause one query in this time. */
const POLL_INTERVAL_MS = 1_000;

/** The API's side of the agents' Raft group: founds it, and proposes the roster to its leader until that reports it. */
@Injectable()
export class ClusterRoster {
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly database: Database) {}

  /** @param connectedMs for how long this agent has been connected */
  async note(link: AgentLink, report: RosterReport, connectedMs: number): Promise<void> {
    if (report.leads === null) {
      if (performance.now() - this.#checkedAtMs < POLL_INTERVAL_MS) return;
      this.#checkedAtMs = performance.now();
    }
    const { clusterAuthority } = this.database.unrestricted;
    const group = await clusterAuthority.findUnique({ where: { id: 1 } });
    if (group === null) return;
    const { epoch, ledAt, lastNumber } = group;
    // A higher epoch than the database's: that was restored from a backup.
    if (report.leads !== null && report.epoch >= epoch) {
      await clusterAuthority.updateMany({
        where: { epoch },
        data: { epoch: report.epoch, leader: link.nodeName, voters: report.leads, ledAt: new Date() },
      });
      const roster = await this.#roster(lastNumber);
      if (hash('sha256', JSON.stringify(roster)) !== report.digest)
        await link.call('cluster.propose', roster);
      return;
    }
    // After an outage of the API the leader gets its time to connect, too.
    if (ledAt !== null && Math.min(connectedMs, Date.now() - ledAt.getTime()) < LEADERLESS_MS) return;
    const next = Math.max(epoch, report.epoch) + 1;
    const { count } = await clusterAuthority.updateMany({
      where: { epoch, ledAt },
      data: { epoch: next, leader: null, voters: [], ledAt: new Date() },
    });
    if (count === 1) await link.call('cluster.found', { epoch: next });
  }

  /** `lastNumber` is read before the members, so that one who joins in between is not taken for removed. */
  async #roster(lastNumber: number): Promise<Roster> {
    const members = await this.database.unrestricted.$queryRaw`
      SELECT m.number, n.name, m.address FROM cluster_member m JOIN node n ON n.id = m.node_id
      WHERE m.number IS NOT NULL ORDER BY m.number`;
    return Roster.parse({ lastNumber, members });
  }
}
