import { type ErrorTexts, type Localizable, reviveMessage } from './localizable/index.js';

/**
 * The one table of error codes that users and their scripts see: code, HTTP status, and a title.
 * The message says what happened with the values that prove it; the hint says what to do.
 */
export const ERROR_CODES = {
  InvalidInput: { status: 400, title: 'The request is malformed' },
  NotAuthenticated: { status: 401, title: 'You are not signed in' },
  NotAllowed: { status: 403, title: 'Your role does not allow this' },
  AccountInactive: { status: 403, title: 'The account is disabled or has expired' },
  CodeRequired: { status: 403, title: 'Enter the code from your authenticator app' },
  CodeRejected: { status: 403, title: 'The code is wrong or was already used' },
  TotpSetupRequired: { status: 403, title: 'Administrators must set up two-factor authentication' },
  CommonPassword: { status: 400, title: 'The password is too easy to guess' },
  LinkNotValid: { status: 410, title: 'The link no longer works' },
  NotFound: { status: 404, title: 'The resource does not exist, or you may not see it' },
  AlreadyExists: { status: 409, title: 'The name is taken' },
  StateConflict: { status: 409, title: 'Not possible in the current state' },
  MigrationUnderWay: { status: 409, title: 'The process is already migrating' },
  OperationUnderWay: { status: 409, title: 'Another operation on this object is in progress' },
  StorageLost: { status: 409, title: 'No node has a current copy of the files' },
  StorageDamaged: { status: 409, title: 'A file is damaged on disk' },
  StaleGeneration: { status: 412, title: 'The object has changed since you read it' },
  PayloadTooLarge: { status: 413, title: 'The request is too large' },
  InsufficientResources: { status: 422, title: 'Not enough free resources' },
  QuotaExceeded: { status: 422, title: "The department's quota would be exceeded" },
  NotWebAssembly: { status: 422, title: 'The program is not a WebAssembly module' },
  UnsupportedModule: { status: 422, title: 'The program cannot run here' },
  ProgramTooLarge: { status: 422, title: 'The program requests more memory than is available' },
  TooManyRequests: { status: 429, title: 'Too many requests' },
  Internal: { status: 500, title: 'Internal error' },
  NodeNotEmpty: { status: 409, title: 'The node is not empty' },
  ProcessesLost: { status: 502, title: 'Processes were lost during the operation' },
  MigrationFailed: { status: 502, title: 'The migration failed; the process was not moved' },
  BackupFailed: { status: 502, title: 'The backup could not be written or read' },
  BackupDamaged: { status: 409, title: 'The backup is damaged' },
  PowerFailed: { status: 502, title: 'The power operation failed' },
  DirectoryUnreachable: { status: 503, title: 'The directory server cannot check the password' },
  NodeUnreachable: { status: 503, title: 'A node is unreachable' },
  ContainerUnreachable: { status: 503, title: "The DRVM's container on this node is unreachable" },
  Timeout: { status: 504, title: 'The request timed out' },
  Cancelled: { status: 499, title: 'Cancelled' },
} as const satisfies Record<string, { status: number; title: string }>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** What crosses a process boundary when something fails. */
export interface ErrorBody {
  code: ErrorCode;
  message: string;
  hint?: string;
  field?: string;
  details?: Record<string, unknown>;
  /** The message and hint as ids and values. Omitted if neither has values. */
  texts?: ErrorTexts;
}

/** The error every part throws when a user or a peer must know why; anything else thrown becomes `Internal`. */
export class DrvsError extends Error {
  readonly hint?: string;
  readonly field?: string;
  readonly details?: Record<string, unknown>;
  readonly #texts: ErrorTexts;

  constructor(
    readonly code: ErrorCode,
    message: Localizable,
    more: { hint?: Localizable; field?: string; details?: Record<string, unknown>; cause?: unknown } = {},
  ) {
    super(String(message), { cause: more.cause });
    this.name = code;
    this.#texts = more.hint ? { message, hint: more.hint } : { message };
    this.hint = typeof more.hint === 'object' ? more.hint?.toString() : more.hint;
    this.field = more.field;
    this.details = more.details;
  }

  /** Use these, not `message` and `hint`, in another error: they can still be translated. */
  get texts(): ErrorTexts {
    return this.#texts;
  }

  get status(): number {
    return ERROR_CODES[this.code].status;
  }

  toBody(): ErrorBody {
    const { code, message, hint, field, details, texts } = this;
    const hasValues = typeof texts.message === 'object' || typeof texts.hint === 'object';
    return { code, message, hint, field, details, ...(hasValues && { texts }) };
  }

  static fromBody(body: ErrorBody): DrvsError {
    const code = body.code in ERROR_CODES ? body.code : 'Internal';
    const hint = body.hint && reviveMessage(body.hint, body.texts?.hint);
    return new DrvsError(code, reviveMessage(body.message, body.texts?.message), { ...body, hint });
  }

  /** Any thrown value as a DrvsError; foreign ones become `Internal` and keep their cause. */
  static from(thrown: unknown): DrvsError {
    if (thrown instanceof DrvsError) return thrown;
    const message = thrown instanceof Error ? thrown.message : String(thrown);
    return new DrvsError('Internal', message, { cause: thrown });
  }
}

/** The message of anything that was thrown, for use inside another message. */
export const messageOf = (thrown: unknown): Localizable => DrvsError.from(thrown).texts.message;

/** The result of a synchronous `read`, or `fallback` if it throws for any reason. */
export function valueOr<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
