/** What a roster takes away or renames in a course, without I/O. */
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import type { RosterMatch } from '../identity/users/roster-match.js';
import type { Seat } from './course.repository.js';
import type { Grant } from './course-access.js';
import type { CourseSync } from './course-requests.js';
import type { CourseState, PlannedRow } from './roster-plan.js';

const MAX_NAMED = 10;

export const teamKey = (team: string): string => team.toLowerCase();

export interface Absences {
  /** The students whom no row means. */
  absent: CourseState['members'];
  /** The lines of invalid rows that name nobody in the course. Each may be a misspelling of an absent student. */
  unclearLines: number[];
}

/** A refused row still counts for the student whose user name or address it has. */
export function absencesOf({ members }: CourseState, entries: readonly RosterMatch[]): Absences {
  const keysOf = ({ name, email, fault }: RosterMatch): string[] => (fault && email ? [name, email] : [name]);
  const listed = new Set(entries.filter(({ fault }) => !fault).flatMap(keysOf));
  const refused = entries.filter(({ fault }) => fault);
  const doubted = new Set(refused.flatMap(keysOf));
  const known = new Set([...listed, ...members.flatMap(({ user, email }) => [user, email])]);
  return {
    absent: members.filter(
      ({ user, email }) => !listed.has(user) && !doubted.has(user) && !doubted.has(email ?? user),
    ),
    unclearLines: refused
      .filter(
        (entry) => entry.userId === null && !entry.staff && !keysOf(entry).some((key) => known.has(key)),
      )
      .map(({ line }) => line),
  };
}

/** @throws DrvsError unless the caller has decided on the absent students, and the roster leaves no doubt who they are */
export function requireDecision({ absent, unclearLines }: Absences, choice: CourseSync['absent']): void {
  if (absent.length === 0 || choice === 'keep') return;
  const users = absent.map(({ user }) => user);
  const names = users.slice(0, MAX_NAMED).join(', ') + (users.length > MAX_NAMED ? ', …' : '');
  if (choice === undefined)
    throw new DrvsError(
      'StateConflict',
      msg`the roster lacks students of the course (${users.length}): ${names}; nothing was changed`,
      {
        field: 'absent',
        hint: 'Say whether to remove or keep them: --remove-absent or --keep-absent, or `absent` in the API.',
        details: { absent: users },
      },
    );
  if (unclearLines.length > 0)
    throw new DrvsError(
      'InvalidInput',
      msg`line ${unclearLines[0]} is invalid, and may mean a student who would be removed (${names}); nothing was changed`,
      { field: 'absent', hint: 'Correct or delete that line, or keep the absent students.' },
    );
}

/** The teams that the roster lists with the same people under a new name. They keep their DRVMs. */
export function renamedTeams({ seats, members }: CourseState, entries: readonly RosterMatch[]): Seat[] {
  const signatureOf = (people: readonly { userId: string | null }[]): string =>
    people
      .map(({ userId }) => userId)
      .sort()
      .join(' ');
  const listed = Map.groupBy(
    entries.filter(({ team, fault, staff }) => team !== null && !fault && !staff),
    ({ team }) => teamKey(team!),
  );
  const existing = new Set(seats.map(({ team }) => team && teamKey(team)));
  const newNames = new Map(
    [...listed].flatMap(([key, people]) =>
      existing.has(key) ? [] : [[signatureOf(people), people[0]!.team]],
    ),
  );
  const bySeat = Map.groupBy(members, ({ seatId }) => seatId);
  return seats.flatMap((seat) => {
    const people = bySeat.get(seat.id);
    const team =
      people && seat.team !== null && !listed.has(teamKey(seat.team)) && newNames.get(signatureOf(people));
    return team ? { ...seat, team } : [];
  });
}

/** The access to the DRVMs of teams that the listed students are not in: their former one, and any that they own or manage. */
export function withdrawalsOf(
  { seats, members, managers }: CourseState,
  rows: readonly PlannedRow[],
): (Grant & { notice: Localizable })[] {
  const teams = new Map(seats.filter(({ team, drvmId }) => team && drvmId).map((seat) => [seat.id, seat]));
  const held = Map.groupBy([...members, ...managers], ({ userId }) => userId);
  return rows.flatMap(({ entry: { line, name }, place }) => {
    if (place === null) return [];
    const { userId } = place;
    const seatIds = new Set(held.get(userId)?.map(({ seatId }) => seatId));
    seatIds.delete(place.seat.id);
    return [...seatIds]
      .flatMap((id) => teams.get(id) ?? [])
      .map(({ drvmId, drvmName, team }) => ({
        userId,
        drvmId: drvmId!,
        notice: msg`line ${line}: ${name} is not in the team ${team}, and loses access to ${drvmName}`,
      }));
  });
}
