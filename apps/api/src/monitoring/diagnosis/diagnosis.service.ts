import { type DiagnosisView, type Finding, messageOf } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Inject, Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { nodeState } from '../../cluster/nodes/node-view.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { Database } from '../../platform/database/database.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { checkCourseAccounts, checkOpenGuests, checkSharedAccounts } from './account-check.js';
import { checkBackups, checkCertificates, checkDatabase, checkRedis, checkTls } from './cluster-checks.js';
import { checkCpus } from './cpu-check.js';
import type { Verdict } from './findings.js';
import { checkImages } from './image-check.js';
import { checkMail } from './mail-check.js';
import { MoveCheck } from './move-check.js';
import { agentIsDown, type CheckedNode, checkDownNode, checkNode } from './node-checks.js';
import { checkPoolCapacity } from './pool-check.js';
import { checkPorts } from './port-check.js';

const NODES_AT_ONCE = 32;
/** Each node tries the ports of the next ones by name, so that each is tried from several others. */
const PEERS_TRIED = 4;

const findingsOf = (subject: string, verdicts: Partial<Record<Finding['check'], Verdict>>): Finding[] =>
  Object.entries(verdicts).flatMap(([check, verdict]) =>
    verdict ? { check: check as Finding['check'], subject, ...verdict } : [],
  );

export const DiagnosisRequest = z.strictObject({
  moveIn: z
    .string()
    .min(1)
    .max(100)
    .optional()
    .describe('Also move a task around up to 8 nodes, in a temporary DRVM of this tenant'),
});
export type DiagnosisRequest = z.infer<typeof DiagnosisRequest>;

/** Checks the set-up of the cluster. It leaves nothing changed. */
@Injectable()
export class DiagnosisService {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly moves: MoveCheck,
    private readonly settings: SettingsService,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  async diagnose(actor: Actor, { moveIn }: DiagnosisRequest = {}): Promise<DiagnosisView> {
    requirePermission(actor, 'node:write');
    const { unrestricted: tx } = this.database;
    const { databasePool, redisUrl } = this.config;
    const findings = [
      ...findingsOf('cluster', {
        database: await checkDatabase(tx, databasePool),
        redis: redisUrl === null ? undefined : await checkRedis(redisUrl),
        certificates: await checkCertificates(tx, Date.now()),
        tls: await checkTls(tx),
        'course-accounts': await checkCourseAccounts(tx),
        'shared-accounts': await checkSharedAccounts(tx),
        backups: await checkBackups(tx, Date.now()),
        'pool-capacity': await checkPoolCapacity(tx),
        images: await checkImages(tx, this.links),
        mail: await checkMail(tx, (await this.settings.get('mail.smtp')) !== null),
      }),
      ...findingsOf('cluster', { 'shared-accounts': await checkOpenGuests(tx) }),
      ...checkCpus(
        await tx.node.findMany({
          select: { name: true, foundTraits: true, inventory: true },
          orderBy: { name: 'asc' },
        }),
      ).flatMap((cpus) => findingsOf('cluster', { cpus })),
      ...(await this.#ofNodes()),
      ...(moveIn === undefined ? [] : await this.moves.run(actor, moveIn)),
    ];
    return { isHealthy: findings.every(({ status }) => status !== 'failed'), findings };
  }

  async #ofNodes(): Promise<Finding[]> {
    const nodes = await this.database.unrestricted.node.findMany({
      where: { wantedState: { not: 'off' } },
      include: { member: { select: { address: true } } },
      orderBy: { name: 'asc' },
    });
    const up = nodes.filter((node) => nodeState(node, 0, Date.now()) !== 'down');
    const members = up.filter(({ member }) => member !== null);
    const found = new Map<CheckedNode, Finding[]>();
    await forEachConcurrently(NODES_AT_ONCE, up, async (node) => {
      const at = members.indexOf(node);
      const peers = [...members.slice(at + 1), ...members.slice(0, Math.max(0, at))].slice(0, PEERS_TRIED);
      const verdicts = await this.links.reach(node.id, node.name).then(
        (agent) => checkNode(node, agent, () => checkPorts(agent, peers, this.links), this.config.version),
        (error: Error) => agentIsDown(node.name, messageOf(error)),
      );
      found.set(node, findingsOf(node.name, verdicts));
    });
    return nodes.flatMap(
      (node) => found.get(node) ?? findingsOf(node.name, checkDownNode(node, this.config.version)),
    );
  }
}
