import { isDeepStrictEqual } from 'node:util';
import {
  type AdvanceReservation,
  DrvsError,
  MAX_RESERVATIONS,
  msg,
  ReservationName,
  type ReservationTerms,
  type ReservationView,
  requireFeature,
  type UnsavableJob,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { lockPeopleSettings, peopleSettingsOf, setPeopleSetting } from '../../drvms/access/drvm-people.js';
import { type DrvmRow, isUp } from '../../drvms/model/drvm-view.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { Nameable } from '../../drvms/project-store/project-people.js';
import { specifiedDrvm } from '../../drvms/specs/container-spec.js';
import { requireReservationRelease } from '../../drvms/specs/queue-release.js';
import { SpecPush } from '../../drvms/specs/spec-push.js';
import { requireNotQuarantined } from '../../operations/quarantine-guard.js';
import type { Actor } from '../../platform/access/actor.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { byTenantReference } from '../../platform/http/reference.js';
import { fitReservation } from './reservation-fit.js';
import { readSeats } from './reservation-rooms.js';
import { requireComing, settledTerms } from './reservation-terms.js';
import { reservationView } from './reservation-view.js';

const JOBS_TIMEOUT_MS = 10_000;
/** Each slice's spec carries them. */
const MAX_BYTES = 256 * 1_024;

type Settings = ReturnType<typeof peopleSettingsOf>;

/** The advance reservations of a DRVM's job queue. They are part of its spec, so those for jobs hold while the API is down. */
@Injectable()
export class ReservationsService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
    private readonly specs: SpecPush,
  ) {}

  /** Where departments share the DRVM, a person sees when room is taken, and of its users only their own department's. */
  async list(actor: Actor, reference: string, from?: string): Promise<ReservationView[]> {
    const drvm = await this.#find(actor, reference, 'view');
    const { reservations = [] } = peopleSettingsOf(drvm.request);
    const { tenantId } = actor;
    const seesAll = tenantId === null || this.primary.askerOf(drvm)?.access === 'manage';
    const ids = seesAll ? [] : reservations.flatMap(({ members }) => members.map(({ id }) => id));
    const foreign = await this.database.unrestricted.user.findMany({
      where: { id: { in: ids }, tenantId: { not: tenantId } },
      select: { id: true },
    });
    return reservations.map((reservation) => {
      const members = reservation.members.filter(({ id }) => !foreign.some((user) => user.id === id));
      const view = reservationView(
        drvm,
        { ...reservation, members },
        from === undefined ? undefined : Date.parse(from),
      );
      return seesAll || tenantId === drvm.tenantId
        ? view
        : { ...view, projects: undefined, course: undefined };
    });
  }

  /** Creates the reservation, or replaces its terms. */
  async set(
    actor: Actor,
    reference: string,
    reservation: string,
    given: ReservationTerms,
    isNew = false,
  ): Promise<ReservationView> {
    const drvm = await this.#find(actor, reference, 'manage');
    const { name } = z.object({ name: ReservationName }).parse({ name: reservation });
    const { ignoreJobs = false, users = [], ...terms } = settledTerms(given);
    const now = Date.now();
    requireComing(terms, now);
    for (const { node, containerVersion } of (await specifiedDrvm(this.database.unrestricted, drvm.id))
      .slices)
      requireReservationRelease(node.name, [node.agentVersion, containerVersion]);
    const course = await this.#courseOf(actor, drvm, terms.course);
    const running = await this.#unsavableJobsOf(drvm);
    const stored = await this.#change(drvm, async (tx, settings) => {
      const { reservations = [] } = settings;
      const before = reservations.find((each) => each.name === name);
      if (before && isNew)
        throw new DrvsError('AlreadyExists', msg`there is a reservation named ${name}`, { field: 'name' });
      requireProjects(settings, terms.projects, before);
      const members = await membersOf(tx, drvm, settings, users, before);
      const changed = { name, since: now, ...terms, ...course, members, rooms: before?.rooms ?? [] };
      const isSameRoom = before !== undefined && isDeepStrictEqual(roomTermsOf(before), roomTermsOf(changed));
      if (isSameRoom) changed.since = before.since;
      const all = before
        ? reservations.with(reservations.indexOf(before), changed)
        : [...reservations, changed];
      const input = { drvm: await specifiedDrvm(tx, drvm.id), seats: await readSeats(tx, all, now), now };
      await this.audit.append(tx, actor, 'reservation.set', `drvm/${drvm.name}`, drvm.tenantId, {
        name,
        ...given,
      });
      requireWithinLimits(all);
      return fitReservation(all, changed, input, { unsavable: isSameRoom ? [] : running, ignoreJobs });
    });
    return reservationView(drvm, stored.find((each) => each.name === name)!);
  }

  /** Its running jobs go on, and its waiting jobs are held. */
  async remove(actor: Actor, reference: string, name: string): Promise<void> {
    const drvm = await this.#find(actor, reference, 'manage');
    await this.#change(drvm, async (tx, { reservations = [] }) => {
      if (!reservations.some((each) => each.name === name))
        throw new DrvsError('NotFound', msg`there is no reservation ${name}`, {
          hint: 'See `drvs reservation list`.',
        });
      await this.audit.append(tx, actor, 'reservation.remove', `drvm/${drvm.name}`, drvm.tenantId, { name });
      return reservations.filter((each) => each.name !== name);
    });
  }

  async #find(actor: Actor, reference: string, access: 'view' | 'manage'): Promise<DrvmRow> {
    const drvm = await this.primary.authorize(actor, reference, access);
    requireFeature(drvm.dvos, 'slurmJobs');
    return drvm;
  }

  async #change(
    { id, slices }: DrvmRow,
    change: (tx: Transaction, settings: Settings) => Promise<AdvanceReservation[]>,
  ): Promise<AdvanceReservation[]> {
    const changed = await this.database.system(async (tx) => {
      await requireNotQuarantined(tx, id);
      const all = await change(tx, await lockPeopleSettings(tx, id));
      await setPeopleSetting(tx, id, 'reservations', all.length > 0 ? all : undefined);
      return all;
    });
    await this.specs.pushAll(slices);
    return changed;
  }

  /** A class starts and suspends the course's DRVMs, so the actor must be able to read the course. */
  async #courseOf(
    actor: Actor,
    drvm: DrvmRow,
    reference: string | undefined,
  ): Promise<Pick<AdvanceReservation, 'course' | 'courseId'>> {
    if (reference === undefined) return {};
    const where = {
      AND: [
        byTenantReference(reference.includes('~') ? reference : `${drvm.tenant.name}~${reference}`),
        { OR: [{ endsAt: null }, { endsAt: { gt: new Date() } }] },
      ],
    };
    const course = await this.database.as(actor, (tx) => tx.course.findFirst({ where }));
    if (!course)
      throw new DrvsError('NotFound', msg`there is no course ${reference}, or it has ended`, {
        field: 'course',
        hint: 'See `drvs course list`.',
      });
    return { course: course.tenantId === drvm.tenantId ? course.name : reference, courseId: course.id };
  }

  /** A DRVM that does not run has none. @throws DrvsError if its primary does not respond */
  async #unsavableJobsOf(drvm: DrvmRow): Promise<UnsavableJob[]> {
    if (!isUp(drvm)) return [];
    return (await this.primary.call(drvm, 'job.listUnsavable', {}, { timeoutMs: JOBS_TIMEOUT_MS })).result;
  }
}

/** What decides when and where it takes room. */
const roomTermsOf = (reservation: AdvanceReservation): object => ({
  ...reservation,
  ...{ since: 0, members: [], projects: [], rooms: [], isShort: false },
});

/** A project that was removed since may stay listed. */
function requireProjects(
  { projects = [] }: Settings,
  names: readonly string[] = [],
  before?: AdvanceReservation,
): void {
  const known = [...projects.map(({ name }) => name), ...(before?.projects ?? [])];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new DrvsError('NotFound', msg`there is no project ${unknown}`, {
      field: 'projects',
      hint: 'See `drvs project list`.',
    });
}

async function membersOf(
  tx: Transaction,
  { tenantId }: DrvmRow,
  { projects = [] }: Settings,
  users: readonly string[],
  before: AdvanceReservation | undefined,
): Promise<AdvanceReservation['members']> {
  const admitted = projects.flatMap(({ department }) => department?.id ?? []);
  return (await Nameable.read(tx, [tenantId, ...admitted], users)).people(users, before?.members, 'users');
}

function requireWithinLimits(all: readonly AdvanceReservation[]): void {
  if (all.length <= MAX_RESERVATIONS && JSON.stringify(all).length <= MAX_BYTES) return;
  throw new DrvsError(
    'InvalidInput',
    msg`a DRVM has at most ${MAX_RESERVATIONS} reservations, of 256 KiB together`,
    {
      hint: 'Remove those that have ended, and name projects instead of many users.',
    },
  );
}
