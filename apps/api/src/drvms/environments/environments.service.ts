import { randomUUID } from 'node:crypto';
import {
  type DrvmView,
  DrvsError,
  type EnvironmentPlanView,
  type EnvironmentView,
  msg,
  type OperationView,
  type Page,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { requireLinuxRelease } from '../../cluster/nodes/mixed-releases.js';
import { requireAllowedDvos } from '../../identity/tenants/allowed-dvos.js';
import { findTenant, readTenant } from '../../identity/tenants/tenants.service.js';
import { OperationsService } from '../../operations/operations.service.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { noticeFields } from '../../platform/http/error-summary.js';
import { keyset } from '../../platform/http/paging.js';
import { imageNodes } from '../images/image-nodes.js';
import { drvmViewOf } from '../state/drvm.repository.js';
import { requireEnvironment } from '../state/drvm-environment.js';
import { peopleSettingsOf, requireSiteAuthority } from '../state/drvm-people.js';
import { findDrvm } from '../state/drvm-view.js';
import { SpecPush } from '../state/spec-push.js';
import {
  environmentRepository,
  environmentViews,
  findEnvironment,
  usersOf,
} from './environment.repository.js';
import {
  type BuildEnvironment,
  type EnvironmentQuery,
  readSoftware,
  type Software,
} from './environment-requests.js';
import type { EnvironmentBuild } from './environment-steps.js';

/** Per department. Builds use a node's CPU and disk beside what the ledger allocates. */
const MAX_IN_PROGRESS = 4;
/** Earlier versions are kept, because tasks, queued jobs and virtual environments in /home may refer to them. */
const MAX_VERSIONS = 100;
const MAX_NAMED = 10;
const SINCE_RELEASE = '0.4.0';

type NewBuild = Pick<EnvironmentBuild, 'name' | 'tenant' | 'courseId' | 'requested' | 'exact'>;

/** The software environments of departments. */
@Injectable()
export class EnvironmentsService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly specs: SpecPush,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, query: EnvironmentQuery): Promise<Page<EnvironmentView>> {
    requirePermission(actor, 'image:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    const rows = await this.database.as(actor, async (tx) => {
      const tenantId = query.tenant === undefined ? undefined : (await findTenant(tx, query.tenant)).id;
      return tx.environment.findMany({
        ...page.args,
        where: { tenantId, ...page.where },
        select: { id: true },
      });
    });
    const { items, nextCursor } = page.of(rows, ({ id }) => id);
    return { items: await environmentViews(this.database.unrestricted, items), nextCursor };
  }

  async show(actor: Actor, reference: string): Promise<EnvironmentView> {
    requirePermission(actor, 'image:read');
    const { id } = await this.database.as(actor, (tx) => findEnvironment(tx, reference));
    return (await environmentViews(this.database.unrestricted, [id]))[0]!;
  }

  /** Reads the list or the file; conda-forge is not asked. */
  async plan(actor: Actor, software: Software): Promise<EnvironmentPlanView> {
    requirePermission(actor, 'image:read');
    const { packages, notices } = await readSoftware(software);
    return { packages: packages.map(({ spec }) => spec), ...noticeFields(notices) };
  }

  /** For a name that exists, this builds its next version. */
  async build(actor: Actor, { name, tenant: asked, ...software }: BuildEnvironment): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const reference = asked ?? actor.tenantId;
    if (reference === null) {
      throw new DrvsError('InvalidInput', 'an environment belongs to a department', {
        field: 'tenant',
        hint: 'Name the department.',
      });
    }
    const tenant = await readTenant(this.database, actor, reference);
    await requireAllowedDvos(this.database.unrestricted, actor, tenant, 'linux');
    const { packages } = await readSoftware(software);
    return this.startBuild(actor, { name, tenant, courseId: null, requested: packages });
  }

  /** Installs the current version again, with the same packages and path, in every pool that lacks it. */
  async repair(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findEnvironment(tx, reference));
    const current = await this.database.unrestricted.environmentVersion.findFirstOrThrow({
      where: { environmentId: id },
      orderBy: { number: 'desc' },
    });
    const tenant = await readTenant(this.database, actor, tenantId);
    return this.startBuild(
      actor,
      { name, tenant, courseId: null, requested: [], exact: current.packages },
      current.id,
    );
  }

  /**
   * The caller has checked the actor's rights.
   * @param repaired the id of a recorded version
   */
  async startBuild(actor: Actor, build: NewBuild, repaired?: string): Promise<OperationView> {
    const { name, tenant } = build;
    const [kind, subject, tenantId] = ['environment.build', `environment/${name}`, tenant.id] as const;
    // An earlier release would start tasks without the environment.
    await requireLinuxRelease(
      this.database.unrestricted,
      SINCE_RELEASE,
      (old) => msg`${old} runs a release without software environments`,
    );
    const ofSite = { tenantId, environment: name, request: { path: ['accounts'], equals: 'site' } };
    if (!repaired && (await this.database.unrestricted.drvm.count({ where: ofSite })) > 0)
      requireSiteAuthority(actor);
    const params: EnvironmentBuild = {
      ...build,
      tenant: { id: tenantId, name: tenant.name },
      // Other departments' tasks can enter the folder of versions, so its name must not be guessable.
      version: repaired ?? randomUUID(),
      isRepair: repaired !== undefined,
      nodes: await imageNodes(this.database.unrestricted),
    };
    const operationId = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      await requireTurn(tx, tenantId, name, MAX_IN_PROGRESS);
      const versions = await tx.environmentVersion.count({ where: { environment: { tenantId, name } } });
      if (versions >= MAX_VERSIONS && !params.isRepair) {
        throw new DrvsError('StateConflict', msg`an environment has at most ${MAX_VERSIONS} versions`, {
          hint: 'Ask an administrator for a new environment.',
        });
      }
      const packages = build.requested.map(({ spec }) => spec);
      return this.operations.startAudited(tx, { kind, subject, tenantId, params, actor }, { packages });
    });
    return this.operations.show(actor, operationId);
  }

  /** The environment is gone at once; the operation deletes the files of all its versions. */
  async remove(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findEnvironment(tx, reference));
    const [kind, subject] = ['environment.delete', `environment/${name}`] as const;
    const operationId = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      await requireTurn(tx, tenantId, name, Number.POSITIVE_INFINITY);
      const users = await usersOf(tx, await findEnvironment(tx, id));
      if (users.length > 0) {
        throw new DrvsError(
          'StateConflict',
          msg`the environment ${name} is used by ${users.slice(0, MAX_NAMED).join(', ')}`,
          {
            hint: 'Give these DRVMs, courses or templates another one first. A DRVM counts until it has been stopped.',
          },
        );
      }
      const versions = await tx.environmentVersion.findMany({
        where: { environmentId: id },
        select: { id: true },
      });
      await environmentRepository.remove(tx, id);
      const params = { name, versions: versions.map((version) => version.id) };
      return this.operations.startAudited(tx, { kind, subject, tenantId, params, actor });
    });
    return this.operations.show(actor, operationId);
  }

  /** New tasks, shells and kernels of the DRVM get it at once. */
  async assign(actor: Actor, reference: string, environment: string | null): Promise<DrvmView> {
    requirePermission(actor, 'drvm:write');
    const { id, name, tenantId, tenant, dvos, request } = await this.database.as(actor, (tx) =>
      findDrvm(tx, reference),
    );
    if (peopleSettingsOf(request).accounts === 'site') requireSiteAuthority(actor);
    const drvm = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      await requireNotQuarantined(tx, id);
      await requireEnvironment(
        tx,
        { id: tenantId, name: tenant.name },
        { dvos, environment: environment ?? undefined },
      );
      await environmentRepository.assign(tx, [id], environment);
      await this.audit.append(tx, actor, 'drvm.environment', `drvm/${name}`, tenantId, { environment });
      return findDrvm(tx, id);
    });
    await Promise.all(drvm.slices.map(({ nodeId }) => this.specs.push(id, nodeId)));
    return drvmViewOf(drvm);
  }
}

async function requireTurn(
  tx: Transaction,
  tenantId: string,
  name: string,
  maxInProgress: number,
): Promise<void> {
  const others = await tx.operation.findMany({
    where: { tenantId, kind: 'environment.build', state: { in: ['queued', 'running'] } },
    select: { id: true, subject: true },
  });
  const same = others.find(({ subject }) => subject === `environment/${name}`);
  if (!same && others.length < maxInProgress) return;
  throw new DrvsError(
    'OperationUnderWay',
    same
      ? msg`the environment ${name} is being built`
      : msg`the department is already building ${others.length} environments, which is the limit`,
    { hint: 'Try again when that has ended.', details: { operation: (same ?? others[0]!).id } },
  );
}
