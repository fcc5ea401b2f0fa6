import { StartProcess } from '@drvs/contracts';
import { z } from 'zod';
import { StorageHandover } from '../../storage/storage.js';
import { TerminalsSnapshot } from '../../storage/tty/terminals.js';
import { LedgerState } from '../process-replication/call-ledger.js';
import { MigrationsState } from '../processes/migrations.js';
import { TableSnapshot } from '../servers/pm/table.js';

/** What no file of the DRVM says, as it goes from one primary to the next. */
export const PrimaryState = z.object({
  version: z.literal(1),
  table: TableSnapshot,
  ...StorageHandover.shape,
  migrations: MigrationsState,
  starts: z.array(z.tuple([z.string(), z.object({ pid: z.int(), node: z.string() })])),
  guestMigrations: z.int(),
  births: z.array(z.tuple([z.int(), StartProcess])).default([]),
  terminals: TerminalsSnapshot,
  /** The latest responses to replicated processes. */
  calls: LedgerState.optional(),
  /** Endpoint, container, epoch of every process that lives. */
  places: z.array(z.tuple([z.int(), z.int(), z.int()])),
});
export type PrimaryState = z.infer<typeof PrimaryState>;
/** What the primary knows besides its files and who has them open. */
export type PrimaryTables = Omit<PrimaryState, keyof StorageHandover | 'calls'>;

/** @throws ZodError or SyntaxError when it is not well formed. */
export function parseState(body: Uint8Array): PrimaryState {
  return PrimaryState.parse(
    JSON.parse(Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString('utf8')),
  );
}
