/** The layout of a course's archives: a folder for each person or team, and then a report. */

import { suggestName } from '@drvs/input';
import type { ZipEntry } from '../drvms/files/zip.js';
import type { Transaction } from '../platform/database/database.js';
import type { Member } from './course.repository.js';
import { membersOf } from './course.repository.js';
import { toCsv } from './spreadsheet.js';

const REPORT_COLUMNS = ['folder', 'outcome', 'users', 'names', 'files', 'detail', 'changed'];

export type Person = Pick<Member, 'userId' | 'user' | 'displayName' | 'seatId'>;

export interface SeatFolder {
  id: string;
  drvmId: string | null;
  folder: string;
  isTeam: boolean;
  people: Person[];
  /** Whose own seat it was, before they left it. */
  removedUserId: string | null;
}

export async function seatFolders(
  tx: Transaction,
  course: { id: string; name: string },
): Promise<SeatFolder[]> {
  const everybody = await membersOf(tx, course.id);
  const members = Map.groupBy(everybody, ({ seatId }) => seatId);
  const namesakes = Map.groupBy(everybody, shortNameOf);
  const seats = await tx.courseSeat.findMany({
    where: { courseId: course.id },
    orderBy: { drvmName: 'asc' },
  });
  const submitted = await tx.submission.groupBy({
    by: 'seatId',
    where: { seatId: { in: seats.map(({ id }) => id) } },
  });
  return seats
    .filter(
      ({ id, drvmId }) => drvmId !== null || members.has(id) || submitted.some(({ seatId }) => seatId === id),
    )
    .map(({ id, drvmId, drvmName, team, removedUserId }) => {
      const people = members.get(id) ?? [];
      const folder = drvmName.slice(course.name.length + 1);
      // A person's folder must not look like that of a classmate, so it then has the whole user name.
      const isMisleading = team === null && namesakes.get(folder)?.some(({ seatId }) => seatId !== id);
      return {
        id,
        drvmId,
        people,
        removedUserId,
        isTeam: team !== null,
        folder: (isMisleading && people[0]?.user) || folder,
      };
    });
}

/** A user name without its domain, as in the name of a DRVM. */
export const shortNameOf = ({ user }: Person): string => suggestName(user.split('@')[0]!);

export const folderEntry = (name: string): ZipEntry => ({
  name,
  kind: 'directory',
  mode: 0o755,
  modifiedMs: Date.now(),
});

export function reportEntry<Seat extends SeatFolder>(
  root: string,
  seats: readonly Seat[],
  resultOf: (seat: Seat) => object,
  moreColumns: string[] = [],
): ZipEntry {
  const rows = seats.map(
    (seat): Record<string, string> => ({
      folder: seat.folder,
      users: seat.people.map(({ user }) => user).join(' '),
      names: seat.people.flatMap(({ displayName }) => displayName ?? []).join(', '),
      ...resultOf(seat),
    }),
  );
  const content = Buffer.from(toCsv(rows, [...REPORT_COLUMNS, ...moreColumns]));
  return { name: `${root}/report.csv`, kind: 'file', mode: 0o644, modifiedMs: Date.now(), content };
}
