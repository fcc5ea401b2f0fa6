import type { CourseEnvironmentView, OperationView } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { environmentOf, requireEnvironmentKind } from '../drvms/model/drvm-environment.js';
import { environmentRepository, environmentViews } from '../environments/environment.repository.js';
import { EnvironmentExecutor } from '../environments/environment-executor.js';
import type { Software } from '../environments/environment-requests.js';
import { EnvironmentsService } from '../environments/environments.service.js';
import type { Prisma } from '../gen/client.js';
import type { Actor } from '../platform/access/actor.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { type CourseRow, courseRepository, findCourse, requireNotOver } from './course.repository.js';
import { drvmIdsOf } from './course-leases.js';
import { drvmRequestOf } from './course-terms.js';
import { CoursesService } from './courses.service.js';

/** A course's software. Its teachers build the course's own environment; one that it got from its template is never changed. */
@Injectable()
export class CourseEnvironmentService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly environments: EnvironmentsService,
    executor: EnvironmentExecutor,
  ) {
    executor.onCourseBuilt = giveToCourse;
  }

  async show(actor: Actor, reference: string): Promise<CourseEnvironmentView> {
    const { id, tenantId, request } = await this.courses.find(actor, reference, 'read');
    const { unrestricted: tx } = this.database;
    const used = await tx.environment.findMany({ where: { tenantId, name: environmentOf(request) ?? '' } });
    const [environment = null] = await environmentViews(
      tx,
      used.map((row) => row.id),
    );
    const build = await tx.operation.findFirst({
      where: { tenantId, kind: 'environment.build', params: { path: ['courseId'], equals: id } },
      orderBy: { id: 'desc' },
      select: { id: true },
    });
    return { environment, operation: build?.id ?? null };
  }

  async build(actor: Actor, reference: string, software: Software): Promise<OperationView> {
    const course = await this.courses.find(actor, reference, 'teach');
    requireNotOver(course);
    requireEnvironmentKind(drvmRequestOf(course).dvos);
    const name = await ownNameOf(this.database.unrestricted, course);
    const list = await this.environments.readEdited(course.tenantId, name, software);
    return this.environments.startBuild(actor, {
      name,
      tenant: course.tenant,
      courseId: course.id,
      list,
    });
  }
}

/** The course's name, with a number if another environment has it, or if some DRVM still waits for one of that name. */
async function ownNameOf(tx: Transaction, { id, tenantId, name }: CourseRow): Promise<string> {
  const own = await tx.environment.findUnique({ where: { courseId: id } });
  if (own) return own.name;
  for (let number = 1; ; number++) {
    const free = number === 1 ? name : `${name}-${number}`;
    const taken =
      (await tx.environment.count({ where: { tenantId, name: free } })) +
      (await tx.drvm.count({ where: { tenantId, environment: free } }));
    if (taken === 0) return free;
  }
}

/** A DRVM to which an administrator has given another environment keeps that. */
async function giveToCourse(tx: Transaction, courseId: string, name: string): Promise<void> {
  const course = await findCourse(tx, courseId);
  const before = environmentOf(course.request) ?? null;
  if (before === name) return;
  await courseRepository.revise(tx, courseId, {
    request: { ...(course.request as Prisma.JsonObject), environment: name },
  });
  const drvms = await tx.drvm.findMany({
    where: { id: { in: await drvmIdsOf(tx, course) }, environment: before },
    select: { id: true },
  });
  await environmentRepository.assign(
    tx,
    drvms.map(({ id }) => id),
    name,
  );
}
