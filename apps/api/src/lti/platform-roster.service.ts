/**
 * Makes a course's students follow the platform's. A person is known only by the platform's id of them. A name or an
 * address that an account already has never selects that account: its owner must sign in and connect it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, type LtiLinkView, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { suggestName } from '@drvs/input';
import { Injectable } from '@nestjs/common';
import { type CourseRow, findCourse, membersOf } from '../courses/course.repository.js';
import { EnrolmentService, type KnownRoster } from '../courses/enrolment.service.js';
import { Prisma } from '../gen/client.js';
import { userRepository } from '../identity/auth/user.repository.js';
import type { RosterMatch } from '../identity/users/roster-match.js';
import { systemActor } from '../platform/access/actor.js';
import { SecretBox } from '../platform/config/secret-box.js';
import { Database, type Transaction, toJson } from '../platform/database/database.js';
import { errorSummary } from '../platform/http/error-summary.js';
import { knownUsers, type LinkRow, ltiRepository } from './lti.repository.js';
import { PlatformClient } from './platform-client.js';
import { labelOf, type PlatformPerson } from './platform-person.js';

const MAX_NAME_LENGTH = 40;
/** A class that clicks at once takes turns at the course's lock. */
const MAX_ENROLMENT_WAIT_MS = 60_000;
const ENROLMENT_POLL_MS = 100;

interface Change {
  joining: readonly PlatformPerson[];
  /** Subjects. */
  leaving?: readonly string[];
  /** The person has chosen a new account, although an existing one has their name or address. */
  ignoresNamesakes?: boolean;
  /** A student whose DRVM was deleted gets another. */
  replacesDrvms?: boolean;
}

export interface NotEnrolled {
  person: PlatformPerson;
  error: DrvsError;
}

export const isWaitingForOwner = ({ details }: DrvsError): boolean => details?.hasNamesake === true;

@Injectable()
export class PlatformRosterService {
  constructor(
    private readonly database: Database,
    private readonly secrets: SecretBox,
    private readonly enrolment: EnrolmentService,
  ) {}

  /** Reads the whole roster and applies it. The link records the outcome, also a failure. */
  async sync(link: LinkRow, signal: AbortSignal): Promise<void> {
    const { unrestricted: tx } = this.database;
    const checkedAt = new Date();
    try {
      const notEnrolled: LtiLinkView['notEnrolled'] = (await this.#sync(link, signal)).map(
        ({ person, error }) => ({ name: labelOf(person), error: errorSummary(error) }),
      );
      await ltiRepository.changeLink(tx, link.courseId, {
        checkedAt,
        syncedAt: checkedAt,
        syncError: Prisma.DbNull,
        notEnrolled: toJson(notEnrolled),
      });
    } catch (error) {
      if (!(error instanceof DrvsError)) throw error;
      await ltiRepository.changeLink(tx, link.courseId, {
        checkedAt,
        syncError: toJson(errorSummary(error)),
      });
    }
  }

  async #sync(link: LinkRow, signal: AbortSignal): Promise<NotEnrolled[]> {
    const { platform, membershipsUrl, contextId, subjects } = link;
    if (membershipsUrl === null)
      throw new DrvsError('StateConflict', msg`the platform ${platform.name} does not share its roster`, {
        hint: 'Students join at their first click, and nobody is removed. Its administrator can enable the service.',
      });
    const students = await new PlatformClient(platform, this.secrets, signal).students(
      membershipsUrl,
      contextId,
    );
    const listed = new Set(students.map(({ subject }) => subject));
    // A course that is hidden, concluded or reset on the platform lists nobody.
    if (listed.size === 0 && subjects.length > 0)
      throw new DrvsError(
        'StateConflict',
        msg`the platform ${platform.name} lists no students, so nobody was removed`,
        {
          hint: 'If the course is over, end it here too.',
        },
      );
    return this.apply(link, { joining: students, leaving: subjects.filter((each) => !listed.has(each)) });
  }

  /** Waits for other changes of the course. @returns those who got no DRVM */
  async apply(link: LinkRow, change: Change): Promise<NotEnrolled[]> {
    for (const deadline = new Deadline(MAX_ENROLMENT_WAIT_MS); ; await sleep(ENROLMENT_POLL_MS)) {
      try {
        return await this.#apply(link, change);
      } catch (error) {
        if (DrvsError.from(error).code !== 'OperationUnderWay' || deadline.hasPassed) throw error;
      }
    }
  }

  async #apply(link: LinkRow, change: Change): Promise<NotEnrolled[]> {
    const { platformId, courseId, platform } = link;
    const { joining, leaving = [] } = change;
    const course = await findCourse(this.database.unrestricted, courseId);
    const rows = await this.enrolment.follow(systemActor(`lti/${platform.name}`), course, {
      read: (tx) => rosterOf(tx, link, course, change),
      async record(tx, planned) {
        const created = planned.flatMap(({ entry, place }) =>
          place && entry.userId === null
            ? [{ platformId, userId: place.userId, subject: joining[entry.line]!.subject }]
            : [],
        );
        await ltiRepository.addIdentities(tx, created);
        await userRepository.stopLinkingByName(
          tx,
          created.map(({ userId }) => userId),
        );
      },
    });
    await ltiRepository.changeSubjects(
      this.database.unrestricted,
      courseId,
      joining.map(({ subject }) => subject),
      leaving,
    );
    return rows.flatMap(({ entry: { line, fault } }) =>
      fault ? [{ person: joining[line]!, error: fault.error }] : [],
    );
  }
}

/** An entry's line is its person's index in `joining`. Those who need no change get none. */
async function rosterOf(
  tx: Transaction,
  { platform }: LinkRow,
  { id: courseId, tenantId }: CourseRow,
  { joining, leaving = [], ignoresNamesakes, replacesDrvms }: Change,
): ReturnType<KnownRoster['read']> {
  const known = await knownUsers(tx, platform.id, tenantId, [
    ...joining.map(({ subject }) => subject),
    ...leaving,
  ]);
  const members = new Map((await membersOf(tx, courseId)).map((member) => [member.userId, member]));
  const strangers = joining.filter(({ subject }) => !known.has(subject));
  const claimed = ignoresNamesakes ? new Set() : await claimedKeys(tx, platform.id, tenantId, strangers);
  const named = await tx.user.findMany({
    where: { name: { endsWith: `@${platform.name}` } },
    select: { name: true },
  });
  const taken = new Set(named.map(({ name }) => name));
  const entries = joining.flatMap((person, line): RosterMatch[] => {
    const { displayName, email } = person;
    const entry = {
      line,
      displayName,
      email,
      role: 'member' as const,
      team: null,
      userId: null,
      fault: null,
    };
    const user = known.get(person.subject)?.user;
    if (user) {
      const member = members.get(user.id);
      if (member && (member.drvmId !== null || !replacesDrvms)) return [];
      return [{ ...entry, name: user.name, userId: user.id, team: member?.team ?? null }];
    }
    if (keysOf(person).some((key) => claimed.has(key)))
      return [{ ...entry, name: labelOf(person), fault: { error: hasNamesake(), column: null } }];
    const name = freeName(person, platform.name, taken);
    taken.add(name);
    return [{ ...entry, name }];
  });
  return { entries, leaving: leaving.flatMap((subject) => known.get(subject)?.user.id ?? []) };
}

const keysOf = ({ username, email }: PlatformPerson): string[] =>
  [username, email].filter((key) => key !== null);

/** The names and addresses of the department's accounts that could belong to these people. */
async function claimedKeys(
  tx: Transaction,
  platformId: string,
  tenantId: string,
  people: readonly PlatformPerson[],
): Promise<Set<string | null>> {
  const keys = people.flatMap(keysOf);
  const users = await tx.$queryRaw<{ name: string; email: string | null }[]>`
    SELECT name, email FROM app_user u
    WHERE tenant_id = ${tenantId}::uuid AND (name = ANY(${keys}::text[]) OR email = ANY(${keys}::text[]))
      AND NOT EXISTS (SELECT FROM lti_identity WHERE user_id = u.id AND platform_id = ${platformId}::uuid
        AND coalesce(user_generation = u.generation, true))`;
  return new Set(users.flatMap(({ name, email }) => [name, email]));
}

/** NAME@PLATFORM, so that it never takes a name that a roster or the campus directory will need. */
function freeName(
  { username, email, displayName }: PlatformPerson,
  platform: string,
  taken: Set<string>,
): string {
  const wanted = (username ?? email)?.split('@')[0] ?? displayName ?? '';
  const base =
    suggestName(wanted.slice(0, MAX_NAME_LENGTH)).slice(0, MAX_NAME_LENGTH).replace(/-$/, '') || 'student';
  for (let number = 1; ; number++) {
    const name = `${base}${number === 1 ? '' : `-${number}`}@${platform}`;
    if (!taken.has(name)) return name;
  }
}

const hasNamesake = (): DrvsError =>
  new DrvsError('AlreadyExists', 'an account with this name or address already exists', {
    hint: 'At their first click, the student signs in to connect it, or chooses a new account.',
    details: { hasNamesake: true },
  });
