import { Injectable } from '@nestjs/common';
import type { DrvmState, DrvmWantedState } from '../../gen/client.js';
import { BatchLoader } from '../../platform/database/batch-loader.js';
import { Database } from '../../platform/database/database.js';

/** What a node should hold, as far as its reports are compared with it. */
export interface ExpectedSlice {
  index: number;
  specGeneration: bigint;
  /** A container with an older spec is updated even while it is stopped. */
  termsGeneration: bigint;
  host: string | null;
  parking: string | null;
  certificate: string | null;
  drvm: {
    id: string;
    name: string;
    state: DrvmState;
    wantedState: DrvmWantedState;
    /** An operation or a change of a slice is under way, or it awaits adoption. */
    isBusy: boolean;
  };
}

type Row = Omit<ExpectedSlice, 'specGeneration' | 'termsGeneration'> &
  Record<'nodeId' | 'spec' | 'terms', string>;

/** SQL: something is changing the DRVM `d`. */
export const IS_BUSY = `EXISTS (SELECT FROM operation o WHERE o.drvm_id = d.id AND o.state IN ('queued', 'running') AND o.kind LIKE 'drvm.%')
  OR EXISTS (SELECT FROM slice_change c WHERE c.drvm_id = d.id AND c.ended_at IS NULL)`;

/** The subquery hides the number of nodes from PostgreSQL, which would otherwise plan this again for each heartbeat. */
const SLICES = {
  name: 'expected-slices',
  text: `SELECT s.node_id::text AS "nodeId", s.slice_index AS index, s.spec_generation::text AS spec,
                s.terms_generation::text AS terms, s.host, s.parking, s.certificate,
                json_build_object('id', d.id, 'name', d.name, 'state', d.state, 'wantedState', d.wanted_state, 'isBusy',
                  ${IS_BUSY} OR EXISTS (SELECT FROM quarantined_copy q WHERE q.drvm_id = d.id AND q.reason = 'newer')) AS drvm
    FROM slice s JOIN drvm d ON d.id = s.drvm_id WHERE s.node_id = ANY((SELECT $1::uuid[])::uuid[])`,
};

/** Reads what nodes should hold; those that report at the same moment are read together. */
@Injectable()
export class NodeSlices {
  readonly #slices = new BatchLoader<null, ExpectedSlice[]>(async (_, nodeIds) => {
    const { rows } = await this.database.pool.query<Row>({ ...SLICES, values: [nodeIds] });
    const byNode = Map.groupBy(rows, ({ nodeId }) => nodeId);
    return new Map([...byNode].map(([nodeId, found]) => [nodeId, found.map(expectedOf)]));
  });

  constructor(private readonly database: Database) {}

  async of(nodeId: string): Promise<readonly ExpectedSlice[]> {
    return (await this.#slices.load('', null, nodeId)) ?? [];
  }
}

const expectedOf = ({ spec, terms, ...slice }: Row): ExpectedSlice => ({
  ...slice,
  specGeneration: BigInt(spec),
  termsGeneration: BigInt(terms),
});
