import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { DrvsError, type HandOutView, MAX_HAND_OUT_BYTES, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type Actor, actorLabel } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { errorSummary } from '../platform/http/error-summary.js';
import { isId } from '../platform/http/reference.js';
import { type CourseRow, hasEnded, isOver, requireNotOver } from './course.repository.js';
import { drvmIdsOf } from './course-leases.js';
import { requireReachable } from './course-terms.js';
import { CoursesService } from './courses.service.js';
import { handOutRepository } from './hand-out.repository.js';
import { HandOutLoop } from './hand-out-loop.js';

const MIB = 1_048_576;
/** Hand-outs stay in the database for later joiners. */
const MAX_PER_COURSE = { handOuts: 200, bytes: 512 * MIB };

export interface HandOutRequest {
  path: string;
  replace: boolean;
  files: { path: string; mode: number; content: Uint8Array }[];
}

type Delivery = HandOutView['deliveries'][number];

/** Accepts files for every DRVM of a course; `HandOutLoop` delivers them. */
@Injectable()
export class HandOutsService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly loop: HandOutLoop,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, reference: string): Promise<HandOutView[]> {
    return this.#views(await this.courses.find(actor, reference, 'read'));
  }

  async show(actor: Actor, reference: string, id: string): Promise<HandOutView> {
    return this.#view(await this.courses.find(actor, reference, 'read'), id);
  }

  /** @param read called once the actor is known to administer the course */
  async create(actor: Actor, reference: string, read: () => Promise<HandOutRequest>): Promise<HandOutView> {
    const course = await this.courses.find(actor, reference, 'teach');
    requireNotOver(course);
    const { path, replace, files: given } = await read();
    requireDistinctPaths(given.map((file) => file.path));
    const files = given.map((file) => ({
      path: posix.join(path, file.path),
      mode: file.mode & 0o777,
      size: file.content.length,
      sha256: createHash('sha256').update(file.content).digest('hex'),
      content: new Uint8Array(file.content),
    }));
    for (const file of files) requireReachable(course, file.path);
    const bytes = files.reduce((sum, { size }) => sum + size, 0);
    const { id: courseId, name, tenantId } = course;
    const id = await this.courses.exclusively(course, () =>
      this.database.system(async (tx) => {
        const earlier = await tx.handOut.aggregate({
          where: { courseId },
          _count: true,
          _sum: { bytes: true },
        });
        const number = earlier._count + 1;
        requireWithinLimits(number, bytes, (earlier._sum.bytes ?? 0) + bytes);
        const summary = { path, replace, files: files.length, bytes };
        const data = { ...summary, courseId, number, createdBy: actorLabel(actor) };
        const handOut = await handOutRepository.create(tx, data, files);
        await handOutRepository.addDeliveries(tx, courseId, await drvmIdsOf(tx, course));
        await this.audit.append(tx, actor, 'course.hand-out', `course/${name}`, tenantId, {
          ...summary,
          handOut,
        });
        return handOut;
      }),
    );
    void this.loop.now();
    return this.#view(course, id);
  }

  /** Queues the deliveries that failed, and ends the pause of those that wait. */
  async retry(actor: Actor, reference: string, id: string): Promise<HandOutView> {
    const course = await this.courses.find(actor, reference, 'teach');
    requireNotOver(course);
    await this.#view(course, id);
    await this.database.system(async (tx) => {
      await handOutRepository.reviseDeliveries(
        tx,
        { handOutId: id, state: { not: 'delivered' } },
        { state: 'pending' },
      );
      await this.audit.append(tx, actor, 'course.hand-out.retry', `course/${course.name}`, course.tenantId, {
        handOut: id,
      });
    });
    void this.loop.now();
    return this.#view(course, id);
  }

  /** Cancels the deliveries that are left, also to later joiners. Delivered files stay, since students may have worked on them. */
  async withdraw(actor: Actor, reference: string, id: string): Promise<HandOutView> {
    const course = await this.courses.find(actor, reference, 'teach');
    await this.#view(course, id);
    await this.courses.exclusively(course, () =>
      this.database.system(async (tx) => {
        await handOutRepository.withdraw(tx, id);
        await this.audit.append(
          tx,
          actor,
          'course.hand-out.withdraw',
          `course/${course.name}`,
          course.tenantId,
          {
            handOut: id,
          },
        );
      }),
    );
    return this.#view(course, id);
  }

  async #view(course: CourseRow, id: string): Promise<HandOutView> {
    const [view] = isId(id) ? await this.#views(course, id) : [];
    const { name } = course;
    if (view) return view;
    throw new DrvsError('NotFound', msg`the course ${name} has no hand-out ${id}`, {
      hint: msg`See \`drvs course hand-outs ${name}\`.`,
    });
  }

  async #views(course: CourseRow, only?: string): Promise<HandOutView[]> {
    const waitsFor = isOver(course) ? errorSummary(hasEnded(course)) : null;
    const rows = await this.database.unrestricted.handOut.findMany({
      where: { courseId: course.id, id: only },
      orderBy: { number: 'desc' },
      include: {
        deliveries: { include: { drvm: { select: { name: true } } }, orderBy: { drvm: { name: 'asc' } } },
      },
    });
    return rows.map(({ id, path, files, bytes, replace, createdBy, createdAt, withdrawnAt, deliveries }) => {
      const count = (state: Delivery['state']): number =>
        deliveries.filter((each) => each.state === state).length;
      return {
        id,
        path,
        files,
        bytes,
        replace,
        createdBy,
        createdAt: createdAt.toISOString(),
        withdrawnAt: withdrawnAt?.toISOString() ?? null,
        pending: count('pending'),
        delivered: count('delivered'),
        failed: count('failed'),
        deliveries: deliveries.map(({ drvm, state, changed, error }) => ({
          drvm: drvm.name,
          state: state as Delivery['state'],
          changed,
          error: (state === 'pending' && waitsFor) || (error as Delivery['error']),
        })),
      };
    });
  }
}

export function requireDistinctPaths(paths: readonly string[]): void {
  if (paths.length === 0)
    throw new DrvsError('InvalidInput', 'there is no file to hand out', {
      field: 'files',
      hint: 'Empty folders are not handed out.',
    });
  const clash = paths.find(
    (path, index) => paths.indexOf(path) !== index || paths.some((other) => other.startsWith(`${path}/`)),
  );
  if (clash !== undefined)
    throw new DrvsError('InvalidInput', msg`the hand-out has two entries named ${clash}`, {
      field: 'files',
      hint: 'Rename one of them.',
    });
}

function requireWithinLimits(number: number, bytes: number, courseBytes: number): void {
  if (bytes > MAX_HAND_OUT_BYTES) {
    throw new DrvsError('PayloadTooLarge', msg`a hand-out has at most ${MAX_HAND_OUT_BYTES / MIB} MiB`, {
      hint: 'Split it into several.',
    });
  }
  if (number <= MAX_PER_COURSE.handOuts && courseBytes <= MAX_PER_COURSE.bytes) return;
  throw new DrvsError(
    'PayloadTooLarge',
    msg`a course has at most ${MAX_PER_COURSE.handOuts} hand-outs, of ${MAX_PER_COURSE.bytes / MIB} MiB in all`,
    { hint: 'Copy further files with `drvs cp`.' },
  );
}
