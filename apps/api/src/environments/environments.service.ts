import { randomUUID } from 'node:crypto';
import {
  channelOf,
  DEFAULT_CHANNEL,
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
import { AgentLinks } from '../cluster/agents/agent-links.js';
import { requireLinuxRelease } from '../cluster/nodes/mixed-releases.js';
import { peopleSettingsOf, requireSiteAuthority } from '../drvms/access/drvm-people.js';
import { requireEnvironment } from '../drvms/model/drvm-environment.js';
import { findDrvm } from '../drvms/model/drvm-view.js';
import { drvmViewOf } from '../drvms/repositories/drvm.repository.js';
import { SpecPush } from '../drvms/specs/spec-push.js';
import { requireAllowedDvos } from '../identity/tenants/allowed-dvos.js';
import { findTenant, readTenant } from '../identity/tenants/tenants.service.js';
import { imageNodes } from '../images/image-nodes.js';
import { OperationsService } from '../operations/operations.service.js';
import { requireNotQuarantined } from '../operations/quarantine-guard.js';
import type { Actor } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { mergeEdits } from '../platform/graphql/merge-edits.js';
import { noticeFields } from '../platform/http/error-summary.js';
import { keyset } from '../platform/http/paging.js';
import { SettingsService } from '../platform/settings/settings.service.js';
import { activatorsOf } from './activations.js';
import {
  environmentRepository,
  environmentViews,
  findEnvironment,
  usersOf,
} from './environment.repository.js';
import {
  commonPlatform,
  compareVersions,
  NodePlatform,
  ofMainArchitecture,
  platformOfExact,
} from './environment-platform.js';
import {
  type BuildEnvironment,
  type EnvironmentQuery,
  readSoftware,
  type Software,
} from './environment-requests.js';
import type { EnvironmentBuild } from './environment-steps.js';
import type { PackageList } from './package-list.js';
import { requestedParts } from './requested.js';

/** Per department. Builds use a node's CPU and disk beside what the ledger allocates. */
const MAX_IN_PROGRESS = 4;
/** Earlier versions are kept, because tasks, queued jobs and virtual environments in /home may refer to them. */
const MAX_VERSIONS = 100;
const MAX_NAMED = 10;
const HASHES_SINCE_RELEASE = '0.6.0';

type NewBuild = Pick<EnvironmentBuild, 'name' | 'tenant' | 'courseId' | 'exact'> & {
  list: PackageList;
  isNew?: boolean;
};

/** The software environments of departments. */
@Injectable()
export class EnvironmentsService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly specs: SpecPush,
    private readonly audit: AuditService,
    private readonly settings: SettingsService,
    private readonly links: AgentLinks,
  ) {}

  async read(software: Software): Promise<PackageList> {
    return readSoftware(software, {
      channels: await this.settings.get('environments.channels'),
      hosts: await this.settings.get('environments.sourceHosts'),
      pipIndex: await this.settings.get('environments.pipIndex'),
    });
  }

  /** As `read`, with the edits since `base` applied to the environment's current packages. */
  async readEdited(tenantId: string, name: string, { base, ...software }: Software): Promise<PackageList> {
    if (!base || !software.packages) return this.read(software);
    const current = await this.database.unrestricted.environmentVersion.findFirst({
      where: { environment: { tenantId, name } },
      orderBy: { number: 'desc' },
    });
    return this.read({ packages: mergeEdits(current?.requested ?? base, base, software.packages) });
  }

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
    const { packages, notices } = await this.read(software);
    return { packages: packages.map(({ spec }) => spec), ...noticeFields(notices) };
  }

  /** With `replace`, this builds the next version of a name that exists. */
  async build(
    actor: Actor,
    { name, tenant: asked, replace, ...software }: BuildEnvironment,
  ): Promise<OperationView> {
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
    return this.startBuild(actor, {
      name,
      tenant,
      courseId: null,
      list: await this.readEdited(tenant.id, name, software),
      isNew: !replace,
    });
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
    return this.rebuild(actor, tenant, { ...current, name }, current.id);
  }

  /** Installs exactly the packages of an earlier installation. The caller has checked the actor's rights. */
  async rebuild(
    actor: Actor,
    tenant: NewBuild['tenant'],
    { name, requested, packages: exact }: Pick<EnvironmentView, 'name' | 'requested' | 'packages'>,
    repaired?: string,
  ): Promise<OperationView> {
    const others = [...new Set(exact.flatMap((spec) => channelOf(spec) ?? []))];
    const allowed = await this.settings.get('environments.channels');
    const refused = others.filter((channel) => !allowed.includes(channel));
    if (refused.length > 0) {
      throw new DrvsError(
        'StateConflict',
        msg`it has packages of channels that the site does not allow: ${refused.join(', ')}`,
        {
          hint: 'A supra-administrator allows channels in the setting environments.channels.',
        },
      );
    }
    const packages = requested.map((spec) => ({ spec, line: null }));
    const list = { packages, channels: [DEFAULT_CHANNEL, ...others], leftOutChannels: [], notices: [] };
    return this.startBuild(actor, { name, tenant, courseId: null, list, exact }, repaired);
  }

  /**
   * The caller has checked the actor's rights.
   * @param repaired the id of a recorded version
   */
  async startBuild(
    actor: Actor,
    { list, isNew, ...build }: NewBuild,
    repaired?: string,
  ): Promise<OperationView> {
    const { name, tenant } = build;
    const { packages, hashes, pipOptions } = requestedParts(list.packages.map(({ spec }) => spec));
    const [kind, subject, tenantId] = ['environment.build', `environment/${name}`, tenant.id] as const;
    if (Object.keys(hashes).length + pipOptions.length > 0)
      await requireLinuxRelease(
        this.database.unrestricted,
        HASHES_SINCE_RELEASE,
        (old) => msg`${old} runs a release that ignores hashes and the options of pip`,
      );
    const ofSite = { tenantId, environment: name, request: { path: ['accounts'], equals: 'site' } };
    if (!repaired && (await this.database.unrestricted.drvm.count({ where: ofSite })) > 0)
      requireSiteAuthority(actor);
    const { nodes, platform } = await buildersOf(this.database.unrestricted, packages);
    const params: EnvironmentBuild = {
      ...build,
      requested: list.packages,
      channels: list.channels,
      leftOutChannels: list.leftOutChannels,
      ...noticeFields(list.notices),
      platform: build.exact ? platformOfExact(platform, repaired !== undefined) : platform,
      tenant: { id: tenantId, name: tenant.name },
      // Other departments' tasks can enter the folder of versions, so its name must not be guessable.
      version: repaired ?? randomUUID(),
      isRepair: repaired !== undefined,
      nodes,
    };
    const operationId = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      await requireTurn(tx, tenantId, name, MAX_IN_PROGRESS);
      const versions = await tx.environmentVersion.count({ where: { environment: { tenantId, name } } });
      if (versions > 0 && isNew) {
        throw new DrvsError('AlreadyExists', msg`there is an environment named ${name}`, {
          field: 'name',
          hint: 'Choose another name, or ask to replace its packages.',
        });
      }
      if (versions >= MAX_VERSIONS && !params.isRepair) {
        throw new DrvsError('StateConflict', msg`an environment has at most ${MAX_VERSIONS} versions`, {
          hint: 'Ask an administrator for a new environment.',
        });
      }
      return this.operations.startAudited(tx, { kind, subject, tenantId, params, actor }, { packages });
    });
    return this.operations.show(actor, operationId);
  }

  /** The environment is gone at once; the operation deletes the files of all its versions. */
  async remove(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const { id, name, tenantId } = await this.database.as(actor, (tx) => findEnvironment(tx, reference));
    const [kind, subject] = ['environment.delete', `environment/${name}`] as const;
    const activators = await activatorsOf(this.database.unrestricted, this.links, tenantId, name);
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
      requireNotActivated(name, activators);
      const versions = await tx.environmentVersion.findMany({
        where: { environmentId: id },
        select: { id: true },
      });
      await environmentRepository.remove(tx, id);
      const params = { name, tenantId, versions: versions.map((version) => version.id) };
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
    await this.specs.pushAll(drvm.slices);
    return drvmViewOf(drvm);
  }
}

function requireNotActivated(name: string, { using, silent }: Record<'using' | 'silent', string[]>): void {
  if (using.length > 0)
    throw new DrvsError(
      'StateConflict',
      msg`jobs or logins have activated the environment ${name} in ${using.slice(0, MAX_NAMED).join(', ')}`,
      { hint: 'Wait until they have ended, or end them. See `drvs job list` and `drvs ps`.' },
    );
  if (silent.length > 0)
    throw new DrvsError(
      'StateConflict',
      msg`these DRVMs do not respond, and their jobs may use the environment ${name}: ${silent.slice(0, MAX_NAMED).join(', ')}`,
      { hint: 'Try again when they run, or stop them.' },
    );
}

/** Nodes that are off count too. The oldest glibc is preferred, because pip links what it compiles with the builder's. */
async function buildersOf(
  tx: Transaction,
  specs: readonly string[],
): Promise<Pick<EnvironmentBuild, 'nodes' | 'platform'>> {
  const rows = await tx.node.findMany({
    where: { foundTraits: { has: 'dvos:linux' } },
    select: { id: true, inventory: true },
    orderBy: { id: 'asc' },
  });
  const served = ofMainArchitecture(
    rows.flatMap(({ id, inventory }) => {
      const found = NodePlatform.safeParse(inventory).data;
      return found ? { id, ...found } : [];
    }),
  );
  const glibcs = new Map(served.map(({ id, libraries }) => [id, libraries?.glibc]));
  const nodes = await imageNodes(
    tx,
    (a, b) =>
      Number(glibcs.has(b.id)) - Number(glibcs.has(a.id)) ||
      compareVersions(glibcs.get(a.id), glibcs.get(b.id)),
  );
  return { nodes, platform: commonPlatform(served, specs) };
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
