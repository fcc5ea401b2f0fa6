import { fallback } from '../errors/fallback.js';

export function orNull<T>(read: () => Promise<T>): Promise<T | null> {
  return Promise.try(read).catch(fallback(null, 'NotFound'));
}
