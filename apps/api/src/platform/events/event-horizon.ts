import type { Database } from '../database/database.js';

const HORIZON = { name: 'event-horizon', text: 'SELECT event_horizon() AS id' };

/**
 * Transactions commit in another order than they draw event ids. A statement that starts after this resolves sees every
 * event up to the returned id that will ever exist.
 */
export async function eventHorizon(database: Database): Promise<bigint> {
  const [row] = await database.readSystem<{ id: string }>(HORIZON, []);
  return BigInt(row!.id);
}
