/** Whose work each submission of an assignment is, and which submission a name means. */
import { DrvsError, msg } from '@drvs/contracts';
import type { Assignment } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';
import { type Person, type SeatFolder, seatFolders, shortNameOf } from './seat-folders.js';

export interface SubmissionSeat extends SeatFolder {
  /** Members who joined the team after its deadline, and have no submission. They are not among `people`. */
  latecomers: Person[];
}

/** The course's seats, each with the people who did the assignment there, or still can. Authors who have left the course count. */
export async function submissionSeats(
  tx: Transaction,
  course: { id: string; name: string },
  { id: assignmentId, dueAt }: Assignment,
): Promise<SubmissionSeat[]> {
  const now = new Date();
  const seats = await seatFolders(tx, course);
  const authors = await tx.submissionAuthor.findMany({ where: { assignmentId } });
  const exceptions = await tx.submission.findMany({
    where: { assignmentId, OR: [{ extendedTo: { gt: now } }, { keptDueAt: { not: null } }] },
    select: { seatId: true, keptDueAt: true },
  });
  const seatOfAuthor = new Map(authors.map(({ userId, seatId }) => [userId, seatId]));
  const closed = new Set(dueAt > now ? [] : seatOfAuthor.values());
  for (const { seatId, keptDueAt } of exceptions) closed[keptDueAt ? 'add' : 'delete'](seatId);
  const seatOf = ({ userId, seatId }: Person): string | null =>
    seatOfAuthor.get(userId) ?? (closed.has(seatId) ? null : seatId);
  const members = seats.flatMap(({ people }) => people);
  const memberIds = new Set(members.map(({ userId }) => userId));
  // A student who was removed before the deadline still gives their own DRVM's copy its name.
  for (const { id, removedUserId, people } of seats)
    if (removedUserId && people.length === 0 && !memberIds.has(removedUserId))
      seatOfAuthor.getOrInsert(removedUserId, id);
  const removedIds = [...seatOfAuthor.keys()].filter((id) => !memberIds.has(id));
  const removed = (await tx.user.findMany({ where: { id: { in: removedIds } } })).map(
    ({ id, name, displayName }): Person => ({
      userId: id,
      user: name,
      displayName,
      seatId: seatOfAuthor.get(id)!,
    }),
  );
  const everybody = [...members, ...removed].sort((a, b) => a.user.localeCompare(b.user));
  const bySeat = Map.groupBy(everybody, seatOf);
  return seats.map((seat) => ({
    ...seat,
    people: bySeat.get(seat.id) ?? [],
    latecomers: seat.people.filter((person) => seatOf(person) === null),
  }));
}

/**
 * @param reference a user's name or id, or a folder; the prefix `user:` or `folder:` says which
 * @throws DrvsError NotFound; InvalidInput if it could mean several seats
 */
export function findSeat(
  seats: readonly SubmissionSeat[],
  course: string,
  reference: string,
): { seat: SubmissionSeat; latecomer?: Person } {
  const [, kind, name] = /^(?:(user|folder):)?(.*)$/s.exec(reference.toLowerCase())!;
  const everybodyIn = ({ people, latecomers }: SubmissionSeat): Person[] => [...people, ...latecomers];
  const isNamed = ({ user, userId }: Person): boolean =>
    kind !== 'folder' && (user === name || userId === name);
  const ofUser = seats.find((seat) => everybodyIn(seat).some(isNamed));
  const ofFolder = seats.find(({ folder }) => kind !== 'user' && folder === name);
  if (ofUser && ofFolder && ofFolder !== ofUser && ofFolder.people.length > 0)
    throw ambiguous(reference, [`user:${name}`, `folder:${name}`]);
  const seat = ofUser ?? ofFolder;
  if (seat) return { seat, latecomer: seat.latecomers.find(isNamed) };
  const namesakes = seats.flatMap(everybodyIn).filter((person) => shortNameOf(person) === name);
  if (namesakes.length > 1)
    throw ambiguous(
      reference,
      namesakes.map(({ user }) => user),
    );
  throw new DrvsError('NotFound', msg`the course ${course} has no member ${name}`, {
    field: 'user',
    hint: msg`See \`drvs course show ${course}\`.`,
  });
}

const ambiguous = (reference: string, choices: readonly string[]): DrvsError =>
  new DrvsError('InvalidInput', msg`${reference} could mean several people of the course`, {
    field: 'user',
    hint: msg`Give one of these: ${choices.join(', ')}.`,
  });
