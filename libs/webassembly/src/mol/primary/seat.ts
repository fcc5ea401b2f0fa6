import type { Storage } from '../../storage/storage.js';
import type { ProcessJournal } from '../processes/process-journal.js';
import type { Pm } from '../servers/pm/pm.js';
import type { Primary } from './primary.js';

/** The components that only the primary container has. */
export interface PrimarySeat {
  readonly primary: Primary;
  readonly pm: Pm;
  readonly storage: Storage;
  readonly journal: ProcessJournal;
}

/** Closes files that another container's copy has superseded. */
export function abandonSeat({ storage, journal }: PrimarySeat): void {
  storage.abandon();
  journal.close();
}
