import { DrvsError, msg, type Page, type RunView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { requireAccess } from '../../platform/grants/drvm-access.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { peopleSettingsOf } from '../state/drvm-people.js';
import { type DrvmRow, findDrvm } from '../state/drvm-view.js';
import { askerFor } from '../state/person.js';
import { RunRecorder } from './run-recorder.js';
import { runViewOf } from './run-state.js';

export const RunNumber = z.coerce.number().int().min(1).max(2_147_483_647);

/** Reads the history of runs. It works while the DRVM is stopped, and never starts it. */
@Injectable()
export class RunsService {
  constructor(
    private readonly database: Database,
    private readonly recorder: RunRecorder,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, drvm: string, query: PageQuery): Promise<Page<RunView>> {
    const found = await this.#find(actor, drvm);
    const page = keyset(query, 'number', 'desc', RunNumber);
    await this.recorder.refresh(found);
    const rows = await this.database.as(actor, (tx) =>
      tx.run.findMany({ ...page.args, where: { ...page.where, drvmId: found.id } }),
    );
    return page.of(rows, (run) => runViewOf(run, found));
  }

  async show(actor: Actor, drvm: string, number: number): Promise<RunView> {
    return this.#show(actor, await this.#find(actor, drvm), number);
  }

  /** Standard output and standard error, in the order in which they were written. */
  async output(actor: Actor, drvm: string, number: number): Promise<{ name: string; bytes: Uint8Array }> {
    const found = await this.#find(actor, drvm);
    // To get this far with a private DRVM, an auditor has a share.
    if (actor.role === 'auditor' && !found.isPrivate) {
      throw new DrvsError('NotAllowed', 'auditors may not read the saved output of runs', {
        hint: 'Ask a member or an administrator of the department.',
      });
    }
    await this.#show(actor, found, number);
    await this.#requireOwn(actor, found, number);
    const output = await this.database.as(actor, (tx) =>
      tx.runOutput.findUnique({ where: { drvmId_number: { drvmId: found.id, number } } }),
    );
    return { name: `${found.name}-run-${number}.txt`, bytes: output?.bytes ?? new Uint8Array() };
  }

  /** A manager may read the output of others, which is audited, unless they have the site's accounts. */
  async #requireOwn(actor: Actor, drvm: DrvmRow, number: number): Promise<void> {
    const [run, asker] = await this.database.as(
      actor,
      async (tx) =>
        [
          await tx.run.findUnique({ where: { drvmId_number: { drvmId: drvm.id, number } } }),
          await askerFor(tx, actor, drvm),
        ] as const,
    );
    if (!run?.personId || run.personId === asker?.id) return;
    if (asker?.access !== 'manage')
      throw new DrvsError('NotAllowed', msg`run ${number} belongs to ${run.startedBy}`, {
        hint: 'Only its owner and the managers of the DRVM may do that.',
      });
    if (peopleSettingsOf(drvm.request).accounts === 'site')
      throw new DrvsError('NotAllowed', msg`run ${number} belongs to ${run.startedBy}`, {
        hint: "With the site's accounts, a manager can end or move the work of others, and cannot look into it.",
      });
    const details = { action: 'run.output', owner: run.startedBy, subject: `run ${number}` };
    await this.audit.record(actor, 'account.override', `drvm/${drvm.name}`, drvm.tenantId, details);
  }

  async #show(actor: Actor, drvm: DrvmRow, number: number): Promise<RunView> {
    await this.recorder.refresh(drvm, number);
    const run = await this.database.as(actor, (tx) =>
      tx.run.findUnique({ where: { drvmId_number: { drvmId: drvm.id, number } } }),
    );
    if (run) return runViewOf(run, drvm);
    throw new DrvsError('NotFound', msg`${drvm.name} has no run ${number}`, {
      hint: msg`It may have expired. See \`drvs runs ${drvm.name}\`.`,
    });
  }

  #find(actor: Actor, reference: string): Promise<DrvmRow> {
    requirePermission(actor, 'process:read');
    return this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      await requireAccess(tx, actor, drvm, 'view');
      return drvm;
    });
  }
}
