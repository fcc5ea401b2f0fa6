import { DrvsError, msg, type Project, type ShareAccess } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { findTenant } from '../../identity/tenants/tenants.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { mayDo } from '../../platform/access/permissions.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import { type DrvmRow, isUp } from '../model/drvm-view.js';
import { PrimaryService } from '../processes/primary.service.js';
import { changeProjects } from '../project-store/project-store.js';
import { SpecPush } from '../specs/spec-push.js';
import { withAdmission, withWithdrawals } from './department-projects.js';

const COUNT_TIMEOUT_MS = 5_000;

/** What a share with another department needs beyond the share itself. */
@Injectable()
export class AdmissionsService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly specs: SpecPush,
  ) {}

  /** @param drvm locked by `tx`. @throws DrvsError why the DRVM cannot be opened to the department */
  async admit(tx: Transaction, drvm: DrvmRow, tenantId: string, access: ShareAccess): Promise<void> {
    const { id, name } = await findTenant(tx, tenantId);
    if (id === drvm.tenantId)
      throw new DrvsError('InvalidInput', msg`${drvm.name} belongs to ${name} already`, { field: 'grantee' });
    if (access !== 'use')
      throw new DrvsError('InvalidInput', 'a department can only be given the access use', {
        field: 'access',
      });
    requireOpenable(drvm);
    const departments = { owner: { id: drvm.tenantId, name: drvm.tenant.name }, admitted: { id, name } };
    const names = new Set((await tx.tenant.findMany({ select: { name: true } })).map((each) => each.name));
    await this.#changeProjects(tx, drvm, (projects) => withAdmission(projects, departments, names));
  }

  /** Call it after a department's share is removed. */
  async noteWithdrawal(tx: Transaction, drvm: DrvmRow): Promise<void> {
    const shares = await tx.drvmShare.findMany({ where: { drvmId: drvm.id, tenantId: { not: null } } });
    const admittedIds = new Set(shares.map(({ tenantId }) => tenantId));
    await this.#changeProjects(tx, drvm, (projects) => withWithdrawals(projects, admittedIds));
  }

  async #changeProjects(
    tx: Transaction,
    drvm: DrvmRow,
    change: (projects: Project[]) => Project[],
  ): Promise<void> {
    await changeProjects(tx, drvm.id, change);
    this.database.afterCommit(tx, async () => void (await this.specs.pushAll(drvm.slices)));
  }

  /** @throws DrvsError StateConflict, which says what a withdrawal of the department would stop */
  async requireNoWork(actor: Actor, reference: string, department: string): Promise<void> {
    const drvm = await this.primary.find(actor, reference, 'manage');
    const { id, name } = await findTenant(this.database.unrestricted, department);
    const isAdmitted = await this.database.unrestricted.drvmShare.count({
      where: { drvmId: drvm.id, tenantId: id },
    });
    if (!isAdmitted) return;
    const options = { timeoutMs: COUNT_TIMEOUT_MS };
    const reply = isUp(drvm)
      ? await this.primary
          .call(drvm, 'job.countOfDepartment', { departmentId: id }, options)
          .catch(fallback(null))
      : null;
    const work = reply?.result;
    if (work && work.running + work.waiting + work.otherTasks === 0) return;
    throw new DrvsError(
      'StateConflict',
      work
        ? msg`${name} has work in ${drvm.name}. Running jobs: ${work.running}; waiting jobs: ${work.waiting}; sessions and other tasks: ${work.otherTasks}`
        : msg`${drvm.name} is stopped or does not respond, so the jobs of ${name} cannot be counted`,
      {
        hint: 'A withdrawal ends its sessions, stops its running jobs and holds its waiting ones, until it is admitted again. Files stay. Confirm the withdrawal to go ahead.',
        details: { reason: 'needs-confirmation', ...work },
      },
    );
  }
}

/** @throws DrvsError NotAllowed */
export function requireAdmissionAuthority(actor: Actor): void {
  if (mayDo(actor, 'tenant:write')) return;
  throw new DrvsError('NotAllowed', 'only a supra-administrator admits and withdraws other departments', {
    hint: 'Ask a supra-administrator.',
  });
}

function requireOpenable({ name, dvos, isPrivate, onDemand, request }: DrvmRow): void {
  if (dvos !== 'linux')
    throw new DrvsError(
      'StateConflict',
      msg`${name} is a ${dvos} DRVM, which cannot keep departments apart`,
      {
        hint: 'Create a linux DRVM with personal or site accounts.',
      },
    );
  if (!peopleSettingsOf(request).accounts)
    throw new DrvsError(
      'StateConflict',
      msg`${name} has one account, so all departments would get each other's files and jobs`,
      {
        hint: msg`Give it personal accounts first: \`drvs account convert ${name}\`.`,
      },
    );
  if (isPrivate)
    throw new DrvsError('StateConflict', msg`${name} is private`, {
      hint: msg`Open it to its own department first: \`drvs drvm owner ${name} --none\`.`,
    });
  if (onDemand)
    throw new DrvsError(
      'StateConflict',
      msg`${name} runs on demand, and other departments could not start it`,
      {
        hint: 'Use a DRVM that always runs.',
      },
    );
}
