import { DrvsError } from '@drvs/contracts';
import { MIN_SLICE, type PlacementRequest } from '../index.js';

/** The result of `place`, or the one refusal that suits the request. Any other exception is thrown on, and fails the test. */
export function resultOrRefusal<T>({ total, nodes }: PlacementRequest, place: () => T): T | DrvsError {
  const slices = typeof nodes === 'number' ? nodes : (nodes?.length ?? 1);
  const isTooSmall =
    total.cpuMilli < slices * MIN_SLICE.cpuMilli || total.memoryMiB < slices * MIN_SLICE.memoryMiB;
  try {
    return place();
  } catch (error) {
    if (error instanceof DrvsError && error.code === (isTooSmall ? 'InvalidInput' : 'InsufficientResources'))
      return error;
    throw error;
  }
}
