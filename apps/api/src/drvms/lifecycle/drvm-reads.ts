import type { DrvmView } from '@drvs/contracts';
import type { Actor } from '../../platform/access/actor.js';
import { scopeOf } from '../../platform/database/actor-statements.js';
import { BatchLoader } from '../../platform/database/batch-loader.js';
import { columnsOf } from '../../platform/database/columns.js';
import type { Database } from '../../platform/database/database.js';
import { DRVM_FIELDS, type DrvmViewRow, drvmViewOf, SLICE_FIELDS } from '../repositories/drvm.repository.js';

type DrvmColumns = Omit<DrvmViewRow, 'tenant' | 'owner' | 'slices'> & {
  tenantName: string;
  ownerName: string | null;
};
type SliceColumns = Omit<DrvmViewRow['slices'][number], 'node'> & {
  nodeName: string;
  nodeSeenAt: Date | null;
};
/** One for each slice; of a DRVM without any, one whose columns of a slice are null. */
type Found = DrvmColumns & (SliceColumns | { drvmId: null });

/** One statement for both, so that what is shown of them is of one moment. */
export const DRVMS_BY_ID = {
  name: 'drvms-by-id',
  text: `SELECT ${columnsOf('drvm', 'd', DRVM_FIELDS)}, t.name AS "tenantName",
      (SELECT u.name FROM app_user u WHERE u.id = d.owner_id) AS "ownerName",
      ${columnsOf('slice', 's', SLICE_FIELDS)}, n.name AS "nodeName", n.last_seen_at AS "nodeSeenAt"
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id
      LEFT JOIN (slice s JOIN node n ON n.id = s.node_id) ON s.drvm_id = d.id
    WHERE d.id = ANY($1::uuid[]) ORDER BY d.id, s.slice_index`,
};

/** DRVMs by id, as they are shown: what is asked most often. Those asked for at the same moment are read together. */
export class DrvmReads {
  readonly #loader: BatchLoader<Actor, DrvmView>;

  constructor(database: Database) {
    this.#loader = new BatchLoader(async (actor, ids) =>
      viewsOf(await database.read<Found>(actor, DRVMS_BY_ID, [ids])),
    );
  }

  /** Undefined when there is none that the actor may see. */
  view(actor: Actor, id: string): Promise<DrvmView | undefined> {
    return this.#loader.load(scopeOf(actor), actor, id.toLowerCase());
  }
}

function viewsOf(found: readonly Found[]): Map<string, DrvmView> {
  const rows = new Map<string, DrvmViewRow>();
  for (const one of found) {
    let row = rows.get(one.id);
    if (row === undefined) {
      const owner = one.ownerName === null ? null : { name: one.ownerName };
      row = { ...one, tenant: { name: one.tenantName }, owner, slices: [] };
      rows.set(one.id, row);
    }
    if (one.drvmId !== null)
      row.slices.push({ ...one, node: { name: one.nodeName, lastSeenAt: one.nodeSeenAt } });
  }
  return new Map([...rows].map(([id, row]) => [id, drvmViewOf(row)]));
}
