import { DrvsError, type Localizable } from '@drvs/contracts';
/** SQLSTATEs that the ledger raises (see prisma/code). */
export const CAPACITY_EXCEEDED = 'DR001';
export const EXCLUSIVITY_VIOLATED = 'DR002';
export const NOT_IN_STEP = 'DR004';
export const NOT_APART = 'DR005';
export const DEVICE_NOT_TO_BE_HAD = 'DR006';
export const UNIQUE_VIOLATION = '23505';
export const FOREIGN_KEY_VIOLATION = '23503';
const DEADLOCK = '40P01';
const SERIALIZATION_FAILURE = '40001';

interface Nested {
  code?: unknown;
  originalCode?: unknown;
  message?: unknown;
  cause?: unknown;
  meta?: { driverAdapterError?: unknown };
}

/** The error and those that it wraps, outermost first. */
function* causes(error: unknown): Generator<Nested> {
  let level: unknown = error;
  for (let depth = 0; depth < 6 && typeof level === 'object' && level !== null; depth++) {
    yield level;
    level = (level as Nested).meta?.driverAdapterError ?? (level as Nested).cause;
  }
}

/** PostgreSQL's code for why a statement failed, wherever Prisma and its adapter have put it; null when not from there. */
export function sqlState(error: unknown): string | null {
  for (const { code, originalCode } of causes(error)) {
    for (const candidate of [originalCode, code]) {
      if (typeof candidate === 'string' && /^[0-9A-Z]{5}$/.test(candidate) && !/^P\d{4}$/.test(candidate)) {
        return candidate;
      }
    }
    if (code === 'P2002') return UNIQUE_VIOLATION;
    if (code === 'P2003') return FOREIGN_KEY_VIOLATION;
    if (code === 'P2034') return SERIALIZATION_FAILURE;
  }
  return null;
}

/** Prisma's codes and PostgreSQL's classes for a server that is away, shutting down, or out of connections. */
const AWAY =
  /^(P1001|P1002|P1008|P1017|P2024|P2028|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|08...|57P0[1-3]|53300)$/;
/** The same where there is no code: from pg, its pool, and `configureSession`. */
const AWAY_TEXT =
  /timeout exceeded when trying to connect|^timeout expired|Connection terminated|Query read timeout|is not queryable|is a read-only standby/;

/** Whether the statement failed because the database could not be reached, or not in time. */
export function isDatabaseAway(error: unknown): boolean {
  for (const { code, originalCode, message } of causes(error)) {
    for (const candidate of [originalCode, code]) {
      if (typeof candidate === 'string' && AWAY.test(candidate)) return true;
    }
    if (AWAY_TEXT.test(String(message))) return true;
  }
  return false;
}

export function isRetryable(error: unknown): boolean {
  const state = sqlState(error);
  return state === DEADLOCK || state === SERIALIZATION_FAILURE;
}

/** Whether the statement broke this unique constraint or index (by name, or by one of its columns). */
export function violates(error: unknown, constraint: string): boolean {
  return sqlState(error) === UNIQUE_VIOLATION && describe(error).includes(constraint);
}

function describe(error: unknown): string {
  return [...causes(error)].map((level) => `${level.message ?? ''} ${JSON.stringify(level)}`).join(' ');
}

/** For `catch`: reports a unique violation as a name that is taken. */
export const alreadyExists =
  (message: Localizable, hint?: Localizable) =>
  (cause: unknown): never => {
    if (sqlState(cause) !== UNIQUE_VIOLATION) throw cause;
    throw new DrvsError('AlreadyExists', message, { field: 'name', hint, cause });
  };
