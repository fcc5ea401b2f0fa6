import { randomUUIDv7 } from 'node:crypto';

/** A UUID of version 7 as Prisma makes them: those made later come later in the order of ids, to the millisecond. */
export const newId = (): string => randomUUIDv7();
