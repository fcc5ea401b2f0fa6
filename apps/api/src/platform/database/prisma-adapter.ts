import { SerialQueue } from '@drvs/drvmm-core/async';
import { PrismaPg } from '@prisma/adapter-pg';

type Adapter = Awaited<ReturnType<PrismaPg['connect']>>;
type Transaction = Awaited<ReturnType<Adapter['startTransaction']>>;
type Query = Parameters<Transaction['queryRaw']>[0];

/** Prisma's code for a call on a transaction that has ended or timed out. */
const TRANSACTION_CLOSED = 'P2028';

/**
 * Prisma's adapter, with the statements of a transaction sent one at a time. Prisma loads the relations of an `include`
 * concurrently on the transaction's one connection, and pg 9 does not queue queries.
 */
export class SerialPrismaPg extends PrismaPg {
  override async connect(): Promise<Adapter> {
    const adapter = await super.connect();
    const start = adapter.startTransaction.bind(adapter);
    adapter.startTransaction = async (isolationLevel) => serialize(await start(isolationLevel));
    return adapter;
  }
}

function serialize(transaction: Transaction): Transaction {
  const queue = new SerialQueue();
  let hasEnded = false;
  const queued =
    <Result>(send: (query: Query) => Promise<Result>) =>
    async (query: Query): Promise<Result> => {
      // Prisma continues a call of several statements after a rollback. The rest would run outside the transaction
      // and its row-level security, on a connection that is back in the pool.
      if (hasEnded)
        throw Object.assign(new Error('the transaction has already ended'), { code: TRANSACTION_CLOSED });
      hasEnded = query.sql === 'COMMIT' || query.sql === 'ROLLBACK';
      return queue.run(() => send.call(transaction, query));
    };
  transaction.queryRaw = queued(transaction.queryRaw);
  transaction.executeRaw = queued(transaction.executeRaw);
  return transaction;
}
