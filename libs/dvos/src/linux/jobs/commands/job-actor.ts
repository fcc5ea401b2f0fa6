import { askerOf } from '../../../driver/methods.js';
import type { JobDeps } from '../job-deps.js';

export type RightsDeps = JobDeps<'people' | 'spec'>;

/** Who changes a job. `manages` depends on the request or the task, because a person's tokens differ in their access. */
export interface JobActor {
  readonly user: string;
  readonly manages: boolean;
  /** Whether the request or the task has the rights of a coordinator, if the person is one. */
  readonly mayCoordinate?: boolean;
}

/** Who makes a request of the API. */
export const actorOf = (request: { user?: string }): JobActor => ({
  user: request.user ?? '',
  manages: askerOf(request)?.access === 'manage',
  mayCoordinate: askerOf(request)?.access === 'use' && !askerOf(request)!.isLimited,
});
