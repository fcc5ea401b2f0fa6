import {
  DrvsError,
  MAX_IMPORT_BYTES,
  MAX_IMPORT_FILES,
  msg,
  type Project,
  type ProjectEdit,
  type QueueImportView,
  requireFeature,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { InventoryService } from '../../cluster/nodes/inventory.service.js';
import { lockPeopleSettings } from '../../drvms/access/drvm-people.js';
import type { DrvmRow } from '../../drvms/model/drvm-view.js';
import { JobPolicyService } from '../../drvms/people/job-policy.service.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { applyChanges } from '../../drvms/project-store/project-edits.js';
import { Nameable, namedAmong } from '../../drvms/project-store/project-people.js';
import { changeProjects } from '../../drvms/project-store/project-store.js';
import { queueNodeOf, WITH_FEATURES } from '../../drvms/specs/queue-nodes.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import type { Entry } from './entry.js';
import type { NamedProject } from './map-projects.js';
import { type ImportPlan, planImport } from './plan-import.js';
import { readFiles } from './read-files.js';

export const QueueImport = z
  .strictObject({
    files: z
      .array(
        z.strictObject({
          name: z
            .string()
            .min(1)
            .max(512)
            .describe('An `Include` line finds it by the end of this path')
            .meta({ example: 'slurm.conf' }),
          text: z.string().meta({ example: 'PartitionName=short Nodes=node[1-4] MaxTime=4:00:00' }),
        }),
      )
      .min(1)
      .max(MAX_IMPORT_FILES),
    apply: z.boolean().default(false).describe('Without it, nothing is changed'),
  })
  .describe(
    '`slurm.conf`, `gres.conf`, the files that they include, the file of `sacctmgr dump`, and the output of `sacctmgr -P show qos`',
  );
export type QueueImport = z.infer<typeof QueueImport>;

/** Ends the transaction of a preview, which has thus passed every check of a real import. */
class Rollback extends Error {
  constructor(readonly plan: ImportPlan) {
    super();
  }
}

/** Imports a Slurm site's configuration into a DRVM's queue policy and projects, and its nodes' traits. */
@Injectable()
export class QueueImportService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly policies: JobPolicyService,
    private readonly inventory: InventoryService,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
  ) {}

  async import(actor: Actor, reference: string, request: QueueImport): Promise<QueueImportView> {
    const drvm = await this.primary.authorize(actor, reference, 'manage');
    requireFeature(drvm.dvos, 'slurmJobs');
    if (request.files.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0) > MAX_IMPORT_BYTES)
      throw new DrvsError(
        'PayloadTooLarge',
        msg`the files have more than ${MAX_IMPORT_BYTES / 1_024} KiB in all`,
        {
          field: 'files',
          hint: 'Remove their comments, or import the accounts in parts.',
        },
      );
    const { files, entries } = readFiles(request.files);
    const plan = await this.database
      .system(async (tx) => {
        await requireNotQuarantined(tx, drvm.id);
        const planned = await this.#write(tx, actor, drvm, entries);
        if (!request.apply) throw new Rollback(planned);
        return planned;
      })
      .catch((error: unknown) => {
        if (error instanceof Rollback) return error.plan;
        throw error;
      });
    if (request.apply && plan.report.changes.length > 0) await this.specs.pushAll(drvm.slices);
    return { isApplied: request.apply, files, ...plan.report };
  }

  async #write(tx: Transaction, actor: Actor, drvm: DrvmRow, entries: readonly Entry[]): Promise<ImportPlan> {
    const { queue = {}, projects = [] } = await lockPeopleSettings(tx, drvm.id);
    const tenantIds = [drvm.tenantId, ...projects.flatMap(({ department }) => department?.id ?? [])];
    const nodes = await tx.node.findMany({ select: { id: true, ...WITH_FEATURES } });
    const plan = planImport(entries, {
      policy: queue,
      projects: projects.map(namedProjectOf),
      nodes: nodes.map((node) => ({
        ...queueNodeOf(node),
        hasSlice: drvm.slices.some(({ nodeId }) => nodeId === node.id),
      })),
      users: await usersOf(tx, tenantIds, entries),
      maySetTraits: mayDo(actor, 'node:write'),
    });
    const { changes } = plan.report;
    await this.inventory.addTraits(tx, actor, plan.traits);
    if (changes.some(({ kind }) => kind !== 'project' && kind !== 'node'))
      await this.policies.store(tx, actor, drvm, plan.policy);
    const changed = new Set(changes.flatMap(({ kind, name }) => (kind === 'project' ? name : [])));
    const set: ProjectEdit[] = plan.projects.filter(({ name }) => changed.has(name));
    if (set.length === 0) return plan;
    const nameable = await Nameable.read(
      tx,
      tenantIds,
      set.flatMap(({ members = [], coordinators = [] }) => [...members, ...coordinators]),
    );
    await changeProjects(tx, drvm.id, (all) => applyChanges(all, { set, remove: [] }, nameable));
    await this.audit.append(tx, actor, 'project.change', `drvm/${drvm.name}`, drvm.tenantId, {
      set,
      remove: [],
    });
    return plan;
  }
}

function namedProjectOf(project: Project): NamedProject {
  const { name, parent, shares, maxCpus, maxGpus, maxRunningJobs, cpuHours, gpuHours } = project;
  const [members, coordinators] = [project.members, project.coordinators].map((people) =>
    namedAmong(people).map((person) => person.name),
  );
  return {
    name,
    parent,
    shares,
    maxCpus,
    maxGpus,
    maxRunningJobs,
    cpuHours,
    gpuHours,
    members: members!,
    coordinators,
  };
}

/** A name in Slurm is a login. It means the user with that site account, or else the one of that name who has no other. */
async function usersOf(
  tx: Transaction,
  tenantIds: string[],
  entries: readonly Entry[],
): Promise<Map<string, string>> {
  if (!entries.some(({ kind }) => kind === 'user')) return new Map();
  const users = await tx.user.findMany({
    where: { OR: [{ tenantId: { in: tenantIds } }, { tenantId: null }] },
    select: { name: true, siteAccount: true },
    orderBy: { siteAccount: { sort: 'asc', nulls: 'first' } },
  });
  return new Map(users.map(({ name, siteAccount }) => [siteAccount?.toLowerCase() ?? name, name]));
}
