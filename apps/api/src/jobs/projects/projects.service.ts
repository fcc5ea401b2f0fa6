import {
  DrvsError,
  includesAccess,
  msg,
  type Project,
  type ProjectChanges,
  type ProjectCharge,
  type ProjectFolderView,
  ProjectName,
  type ProjectTerms,
  ProjectTree,
  type ProjectView,
  requireFeature,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { lockPeopleSettings, peopleSettingsOf } from '../../drvms/access/drvm-people.js';
import { personIdOf } from '../../drvms/access/person.js';
import type { DrvmRow } from '../../drvms/model/drvm-view.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { applyChanges, termsOf } from '../../drvms/project-store/project-edits.js';
import { Nameable } from '../../drvms/project-store/project-people.js';
import { changeProjects } from '../../drvms/project-store/project-store.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { accessTo } from '../../platform/grants/drvm-access.js';
import { mergeEdits } from '../../platform/graphql/merge-edits.js';
import { ProjectFoldersService } from './project-folders.service.js';
import { type ProjectUser, requireCoordinator, rightsTo, visibleTo } from './project-rights.js';

const CHARGES_TIMEOUT_MS = 5_000;

/** The projects of a DRVM's job queue. They are part of its spec, and its primary counts their hours. */
@Injectable()
export class ProjectsService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
    private readonly folders: ProjectFoldersService,
  ) {}

  async list(actor: Actor, reference: string): Promise<ProjectView[]> {
    const { drvm, user } = await this.#find(actor, reference);
    requireFeature(drvm.dvos, 'slurmJobs');
    return this.#viewsOf(drvm, user, peopleSettingsOf(drvm.request).projects ?? []);
  }

  /** A manager sees all folders, also those of removed projects. Others see their own. */
  async listFolders(actor: Actor, reference: string): Promise<ProjectFolderView[]> {
    const { drvm, user } = await this.#find(actor, reference);
    requireFeature(drvm.dvos, 'slurmJobs');
    const all = await this.folders.list(drvm);
    return all.flatMap(({ id: _, ...folder }) => (user.manages || folder.isOwn ? folder : []));
  }

  /** Creates the project or replaces its terms. Its hours so far stay, unless `resetUsage` is set. */
  async set(
    actor: Actor,
    reference: string,
    project: string,
    given: ProjectTerms,
    { base, isNew }: { base?: ProjectTerms; isNew?: boolean } = {},
  ): Promise<ProjectView> {
    const { drvm, user } = await this.#toChange(actor, reference);
    const { name } = z.object({ name: ProjectName }).parse({ name: project });
    const projects = await this.#change(actor, drvm, user, [given], (all) => {
      const before = all.find((each) => each.name === name);
      if (before && isNew)
        throw new DrvsError('AlreadyExists', msg`there is a project named ${name}`, { field: 'name' });
      const terms =
        before && base ? mergeEdits({ ...termsOf(before), resetUsage: false }, base, given) : given;
      return { set: [{ name, ...terms }], remove: [] };
    });
    // A coordinator who has resigned may no longer see it.
    const views = await this.#viewsOf(drvm, { ...user, seesAll: true }, projects);
    return views.find((view) => view.name === name)!;
  }

  /** All changes apply, or none. @returns the projects that the actor sees */
  async change(actor: Actor, reference: string, changes: ProjectChanges): Promise<ProjectView[]> {
    const { drvm, user } = await this.#toChange(actor, reference);
    return this.#viewsOf(drvm, user, await this.#change(actor, drvm, user, changes.set, () => changes));
  }

  /** Its jobs go on under its parent, or else without a budget. */
  async remove(actor: Actor, reference: string, name: string): Promise<void> {
    const { drvm, user } = await this.#toChange(actor, reference);
    await this.#change(actor, drvm, user, [], () => ({ set: [], remove: [name] }));
  }

  async #find(actor: Actor, reference: string): Promise<{ drvm: DrvmRow; user: ProjectUser }> {
    const drvm = await this.primary.authorize(actor, reference, 'view');
    const [access, id] = await this.database.as(
      actor,
      async (tx) => [(await accessTo(tx, actor, [drvm.id]))(drvm.id), await personIdOf(tx, actor)] as const,
    );
    const mayWrite = mayDo(actor, 'process:write');
    const manages = mayWrite && includesAccess(access, 'manage');
    return {
      drvm,
      user: {
        manages,
        tenantId: actor.tenantId ?? drvm.tenantId,
        seesAll: manages || actor.tenantId === null,
        mayCoordinate: mayWrite && includesAccess(access, 'use') && !actor.limited,
        departmentId: actor.tenantId === drvm.tenantId ? undefined : (actor.tenantId ?? undefined),
        isAmong: (people) => people.some((person) => person.id === id),
      },
    };
  }

  /** Whoever coordinates nothing needs `manage`. */
  async #toChange(actor: Actor, reference: string): Promise<{ drvm: DrvmRow; user: ProjectUser }> {
    const { drvm, user } = await this.#find(actor, reference);
    const { projects = [] } = peopleSettingsOf(drvm.request);
    const isCoordinator =
      user.mayCoordinate && projects.some(({ coordinators = [] }) => user.isAmong(coordinators));
    if (!isCoordinator) await this.primary.authorize(actor, reference, 'manage');
    requireFeature(drvm.dvos, 'slurmJobs');
    return { drvm, user };
  }

  async #change(
    actor: Actor,
    drvm: DrvmRow,
    user: ProjectUser,
    given: readonly Pick<ProjectTerms, 'folderFrom'>[],
    changesOf: (projects: readonly Project[]) => ProjectChanges,
  ): Promise<Project[]> {
    const withFolderId = await this.folders.resolverFor(drvm, user.manages ? given : []);
    const changed = await this.database.system(async (tx) => {
      await requireNotQuarantined(tx, drvm.id);
      return changeProjects(tx, drvm.id, async (all) => {
        const changes = changesOf(all);
        if (!user.manages) requireCoordinator(user, await lockPeopleSettings(tx, drvm.id), changes);
        const departments = user.manages ? all.flatMap(({ department }) => department?.id ?? []) : [];
        const names = changes.set.flatMap(({ members = [], coordinators = [] }) => [
          ...members,
          ...coordinators,
        ]);
        const nameable = await Nameable.read(tx, [user.tenantId, ...departments], names);
        const projects = applyChanges(all, { ...changes, set: changes.set.map(withFolderId) }, nameable);
        const [action, details] = auditOf(changes);
        await this.audit.append(tx, actor, action, `drvm/${drvm.name}`, drvm.tenantId, details);
        return projects;
      });
    });
    await this.specs.pushAll(drvm.slices);
    return changed;
  }

  async #viewsOf(drvm: DrvmRow, user: ProjectUser, projects: readonly Project[]): Promise<ProjectView[]> {
    const tree = new ProjectTree(projects);
    const [charges, folderOf] = await Promise.all([
      projects.length > 0 ? this.#chargesOf(drvm) : [],
      this.folders.fieldsOf(drvm, projects),
    ]);
    return visibleTo(user, tree).map((project) => {
      const { name, since, department } = project;
      const charge = charges?.find((each) => each.name === name && each.since === since);
      return {
        name,
        ...termsOf(project),
        ...folderOf(project),
        since: new Date(since).toISOString(),
        chargedCpuHours: charges && (charge?.cpuHours ?? 0),
        chargedGpuHours: charges && (charge?.gpuHours ?? 0),
        department: department?.name ?? null,
        isMember:
          user.isAmong(project.members) || (department !== undefined && department.id === user.tenantId),
        rights: rightsTo(user, tree, project),
      };
    });
  }

  /** Null if the DRVM is stopped or does not respond. Its projects can still be read and changed. */
  async #chargesOf(drvm: DrvmRow): Promise<ProjectCharge[] | null> {
    const reply = this.primary.call(drvm, 'job.projectCharges', {}, { timeoutMs: CHARGES_TIMEOUT_MS });
    return (await reply.catch(fallback(null)))?.result ?? null;
  }
}

function auditOf({ set, remove }: ProjectChanges): [action: string, details: Record<string, unknown>] {
  if (set.length + remove.length !== 1) return ['project.change', { set, remove }];
  return set[0] ? ['project.set', set[0]] : ['project.remove', { name: remove[0] }];
}
