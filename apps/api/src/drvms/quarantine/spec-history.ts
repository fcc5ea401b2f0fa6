import { Injectable, type OnModuleInit } from '@nestjs/common';
import { Database } from '../../platform/database/database.js';

/** The clock in microseconds stays below this until the year 2112. A higher generation would exhaust the sequence. */
const MAX_GENERATION = 2 ** 52;

/**
 * Distinguishes the spec generations that this database issued from those of a history that a restore discarded. A restored
 * sequence would issue the same numbers again, so every API start skips ahead and records the gap.
 */
@Injectable()
export class SpecHistory implements OnModuleInit {
  constructor(private readonly database: Database) {}

  async onModuleInit(): Promise<void> {
    await this.skipPast(0);
  }

  async skipPast(generation: number): Promise<void> {
    if (generation > MAX_GENERATION) return;
    await this.database.unrestricted.$executeRaw`SELECT skip_spec_generations(${BigInt(generation)})`;
  }

  /** For a foreign generation. It reveals a restore that left no trace in the database, such as one of its files. */
  async recordRestore(generation: number): Promise<void> {
    if (generation > MAX_GENERATION) return;
    await this.database.unrestricted.$executeRaw`SELECT record_database_restore(${BigInt(generation)})`;
  }

  async isForeign(generation: number): Promise<boolean> {
    const value = BigInt(generation);
    const [row] = await this.database.unrestricted.$queryRaw<{ ahead: boolean; skipped: boolean }[]>`
      SELECT ${value} > last_value AS ahead,
        EXISTS (SELECT FROM spec_generation_gap WHERE ${value} BETWEEN first AND last) AS skipped
      FROM slice_spec_generation`;
    // The database was restored under a running API.
    if (row!.ahead) await this.skipPast(generation);
    return row!.ahead || row!.skipped;
  }
}
