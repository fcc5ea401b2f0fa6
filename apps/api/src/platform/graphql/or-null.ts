import { DrvsError } from '@drvs/contracts';

export async function orNull<T>(read: () => Promise<T>): Promise<T | null> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof DrvsError && error.code === 'NotFound') return null;
    throw error;
  }
}
