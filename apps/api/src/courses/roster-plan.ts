/** What a roster changes in a course, without I/O. A preview shows this plan, and an import carries it out. */
import { DrvsError, type Localizable, msg, StaffRole } from '@drvs/contracts';
import { suggestName } from '@drvs/input';
import { MAX_SHARES } from '../drvms/sharing/sharing.service.js';
import type { RosterMatch } from '../identity/users/roster-match.js';
import { newId } from '../platform/database/new-id.js';
import type { Member, Seat } from './course.repository.js';
import type { Grant } from './course-access.js';
import { MAX_COURSE_PEOPLE } from './course-requests.js';
import { type Absences, absencesOf, renamedTeams, teamKey, withdrawalsOf } from './roster-changes.js';

const MAX_DRVM_NAME_LENGTH = 63;

export interface CourseState {
  name: string;
  seats: readonly Seat[];
  members: readonly Pick<Member, 'userId' | 'user' | 'email' | 'seatId'>[];
  /** Who owns or manages the DRVM of each seat. */
  managers: readonly { userId: string; seatId: string }[];
  /** The teacher whose quota it uses. */
  ownerId?: string | null;
  staff?: readonly { userId: string; role: string }[];
  /** The department's DRVMs whose names begin with the course's. */
  drvms: readonly { id: string; name: string; ownerId: string | null; hasSeat: boolean }[];
}

export interface PlannedSeat extends Seat {
  /** `adopt`: its DRVM exists, made by an import that was cut off or restored from a backup. */
  step: 'none' | 'create' | 'adopt';
  /** Its people in this roster. The first owns a new DRVM. */
  userIds: string[];
}

export interface PlannedRow {
  entry: RosterMatch;
  /** Of a teacher or an assistant. */
  post?: { userId: string; role: StaffRole; isNew: boolean };
  /** Null if the row is refused, and for staff. */
  place: { userId: string; seat: PlannedSeat; isJoining: boolean } | null;
}

export interface RosterPlan extends Absences {
  rows: PlannedRow[];
  seats: PlannedSeat[];
  renamed: Seat[];
  withdrawn: Grant[];
  notices: Localizable[];
}

/** @param reserve takes room for one more DRVM, or throws the DrvsError that refuses the row */
export function planRoster(
  course: CourseState,
  entries: readonly RosterMatch[],
  reserve: () => void,
): RosterPlan {
  const renamed = renamedTeams(course, entries);
  const seats = new Map<string, Seat>([...course.seats, ...renamed].map((seat) => [seat.id, seat]));
  const teams = new Map(
    [...seats.values()].flatMap((seat) => (seat.team === null ? [] : [[teamKey(seat.team), seat]])),
  );
  const seatOfUser = new Map(course.members.map(({ userId, seatId }) => [userId, seats.get(seatId)!]));
  const drvms = new Map(course.drvms.map((drvm) => [drvm.name, drvm]));
  const taken = new Set([...drvms.keys(), ...course.seats.map(({ drvmName }) => drvmName)]);
  const formerSeats = new Map(course.seats.map((seat) => [seat.removedUserId, seat]));
  const planned = new Map<string, PlannedSeat>();
  const notices: Localizable[] = renamed.map(
    ({ team, drvmName }) => msg`the team of ${drvmName} has the same people, and is now called ${team}`,
  );
  let people = course.members.length;

  function planSeat(seat: Seat | undefined, { name, team, account }: RosterMatch): PlannedSeat {
    if (seat?.drvmId) return { ...seat, step: 'none', userIds: [] };
    const found = seat && drvms.get(seat.drvmName);
    if (seat && found && !found.hasSeat && seatOfUser.get(found.ownerId ?? '') === seat)
      return { ...seat, drvmId: found.id, step: 'adopt', userIds: [] };
    const drvmName =
      seat && !found ? seat.drvmName : freeName(course.name, team ?? (account ?? name).split('@')[0]!, taken);
    reserve();
    taken.add(drvmName);
    return { id: newId(), team, ...seat, drvmName, drvmId: null, step: 'create', userIds: [] };
  }

  function place(entry: RosterMatch): PlannedRow['place'] {
    const userId = entry.userId ?? newId();
    const before = seatOfUser.get(userId);
    if (!before && people >= MAX_COURSE_PEOPLE) throw courseIsFull();
    const own = before?.team === null ? before : formerSeats.get(userId);
    const known = entry.team === null ? own : teams.get(teamKey(entry.team));
    const seat = (known && planned.get(known.id)) ?? planSeat(known, entry);
    if (seat.userIds.length >= MAX_SHARES) throw teamIsFull();
    planned.set(seat.id, seat);
    if (seat.team !== null) teams.set(teamKey(seat.team), known ?? seat);
    seat.userIds.push(userId);
    if (!before) people++;
    else if (before.id !== seat.id && before.team === null)
      notices.push(
        msg`line ${entry.line}: ${entry.name} joins ${seat.team}, and keeps their own DRVM ${before.drvmName}`,
      );
    return { userId, seat, isJoining: before?.id !== seat.id };
  }

  const rows = entries.map((entry): PlannedRow => {
    try {
      const held = course.staff?.find(({ userId }) => userId === entry.userId)?.role as StaffRole | undefined;
      const role = entry.staff ?? held;
      if (role && !entry.fault) {
        if (seatOfUser.has(entry.userId ?? '')) throw isStudent(entry.name);
        if (role !== 'teacher' && entry.userId !== null && entry.userId === course.ownerId)
          throw isOwner(entry.name);
        return { entry, place: null, post: { userId: entry.userId ?? newId(), role, isNew: role !== held } };
      }
      return { entry, place: entry.fault ? null : place(entry) };
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      return { entry: { ...entry, fault: { error, column: null } }, place: null };
    }
  });
  const withdrawn = withdrawalsOf(course, rows);
  return {
    rows,
    seats: [...planned.values()],
    renamed,
    withdrawn,
    notices: [...notices, ...withdrawn.map(({ notice }) => notice)],
    ...absencesOf(course, entries),
  };
}

/** `COURSE-WHO`, with a number if that is taken. */
function freeName(course: string, who: string, taken: ReadonlySet<string>): string {
  const base = `${course}-${suggestName(who) || 'team'}`;
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? '' : `-${number}`;
    const name = base.slice(0, MAX_DRVM_NAME_LENGTH - suffix.length).replace(/-+$/, '') + suffix;
    if (!taken.has(name)) return name;
  }
}

const courseIsFull = (): DrvsError =>
  new DrvsError('InvalidInput', msg`a course has at most ${MAX_COURSE_PEOPLE} people`, {
    hint: 'Put this person in another course.',
  });

const teamIsFull = (): DrvsError =>
  new DrvsError('InvalidInput', msg`a team has at most ${MAX_SHARES} people`, {
    hint: 'Put this person in another team.',
  });

export const isOwner = (name: string): DrvsError =>
  new DrvsError('StateConflict', msg`${name} created this course, and would be locked out of it`, {
    hint: 'An administrator of the department can take the course over by removing its creator from the staff.',
  });

export const isStudent = (name: string): DrvsError =>
  new DrvsError('StateConflict', msg`${name} is a student of this course`, {
    hint: 'Remove them from it first.',
  });
