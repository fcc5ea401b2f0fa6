/** Fair share: what the scheduler gets of it, and the factors that Slurm's commands show. */
import { FairTree, type Payer, type ShareTree } from '@drvs/policy';
import { cachedForTurn } from '../../../driver/turn-cache.js';
import type { Parts } from '../../../supervisor/primary/parts.js';
import type { Job, Submission } from '../records/job-record.js';
import type { JobTable } from '../records/job-table.js';
import { type Account, chargeOf } from './job-usage.js';
import { type Charged, keyOf, treeOf } from './project-index.js';
import { ownProjectsOf } from './projects.js';

/** A charge below this has decayed to nothing, and its entry is dropped. */
const MIN_CHARGE = 1e-6;

/** The tree with all its people, and each one's factor. */
export interface Standings {
  readonly tree: FairTree;
  factorOf(payer: Payer): number;
}

export class Shares {
  readonly #standings = cachedForTurn(() => this.#rank());
  readonly #totalCharge = cachedForTurn(() =>
    this.table.accounts.values().reduce((sum, account) => sum + chargeOf(account, Date.now()), 0),
  );

  constructor(
    private readonly deps: Parts<'spec' | 'people'>,
    private readonly table: JobTable,
  ) {}

  /** Call it before `addCharge`. @param job undefined for work outside the queue, which goes to the person's default project */
  charge(account: Account, job: Charged | undefined, amount: number): void {
    const tree = treeOf(this.deps);
    if (!tree.ordersQueue) {
      if (account.treeCharges) account.treeCharges = undefined;
      return;
    }
    const now = Date.now();
    const keys = job ? tree.pathOfJob(job).map(keyOf) : this.#defaultKeysOf(account);
    const charges = this.#chargesOf(account);
    const entry = charges.find((each) => each.keys[0] === keys[0]);
    if (entry) Object.assign(entry, { keys, charge: chargeOf(entry, now) + amount, at: now });
    else
      account.treeCharges = [
        ...charges.filter((each) => chargeOf(each, now) > MIN_CHARGE),
        { keys, charge: amount, at: now },
      ];
  }

  /** Undefined while the projects do not order the queue. The usage of a removed project stays with the nearest one above it. */
  tree(): ShareTree | undefined {
    const [tree, now] = [treeOf(this.deps), Date.now()];
    if (!tree.ordersQueue) return undefined;
    const usage = this.table.accounts.values().flatMap((account) =>
      this.#chargesOf(account).map((entry) => ({
        user: account.user,
        project: tree.withKey(...entry.keys)?.name,
        charge: chargeOf(entry, now),
      })),
    );
    return { projects: tree.branchOf(), usage: usage.toArray() };
  }

  payerOf(job: Pick<Job, 'firstIn'>, submission: Charged & Pick<Submission, 'user'>): Payer {
    const tree = treeOf(this.deps);
    const path = tree.ordersQueue ? tree.pathOfJob(submission) : [];
    const firstIn = job.firstIn && path.find((project) => keyOf(project) === job.firstIn)?.name;
    return { user: submission.user, project: path[0]?.name, firstIn };
  }

  /** From 0 to 1. Without a tree it is Slurm's classic factor. */
  factorOf(job: Pick<Job, 'firstIn'>, submission: Charged & Pick<Submission, 'user'>): number {
    return (
      this.standings()?.factorOf(this.payerOf(job, submission)) ?? this.classicOf(submission.user).fairShare
    );
  }

  /** As Slurm's classic algorithm: 1 without usage, and 0.5 for a person who has used exactly their share. */
  classicOf(user: string): { charge: number; share: number; usage: number; fairShare: number } {
    const [{ accounts }, now, totalCharge] = [this.table, Date.now(), this.#totalCharge()];
    const charge = accounts.has(user) ? chargeOf(accounts.get(user)!, now) : 0;
    const share = 1 / (accounts.size + Number(!accounts.has(user)));
    const usage = totalCharge > 0 ? charge / totalCharge : 0;
    return { charge, share, usage, fairShare: 2 ** (-usage / share) };
  }

  /** Undefined while the projects do not order the queue. */
  standings(): Standings | undefined {
    return treeOf(this.deps).ordersQueue ? this.#standings() : undefined;
  }

  #rank(): Standings {
    const { deps, table } = this;
    const tree = new FairTree(this.tree()!);
    for (const user of new Set([
      ...table.accounts.keys(),
      ...(deps.people.table?.all.map(({ name }) => name) ?? []),
    ]))
      for (const { name } of ownProjectsOf(deps, { user })) tree.personOf({ user, project: name });
    for (const job of table.active()) tree.personOf(this.payerOf(job, table.submissionOf(job)));
    const factors = tree.factors();
    const bestIn = new Map<string, number>();
    const bestOf = (project: string): number =>
      factors
        .entries()
        .reduce(
          (best, [{ path }, factor]) =>
            path.includes(tree.projectOf(project)) ? Math.max(best, factor) : best,
          0,
        );
    return {
      tree,
      factorOf: (payer) =>
        payer.firstIn
          ? bestIn.getOrInsertComputed(payer.firstIn, bestOf)
          : (factors.get(tree.personOf(payer)) ?? 1),
    };
  }

  /** What a person used before the queue had a tree counts for their default project. */
  #chargesOf(account: Account): NonNullable<Account['treeCharges']> {
    const { charge, at } = account;
    account.treeCharges ??= charge > 0 ? [{ keys: this.#defaultKeysOf(account), charge, at }] : [];
    return account.treeCharges;
  }

  #defaultKeysOf({ user }: Account): string[] {
    return treeOf(this.deps).pathOf(ownProjectsOf(this.deps, { user })[0]?.name).map(keyOf);
  }
}
