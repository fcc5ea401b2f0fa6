import { DrvsError, msg } from '@drvs/contracts';
import { Parts } from '../primary/parts.js';
import { PrimaryMethods } from '../primary/task-system.js';

/** @param hasJobs whether jobs of the account wait or run */
export const accountMethods = (
  { people, table, nodes }: Parts<'people' | 'table' | 'nodes'>,
  hasJobs: (uid: number) => boolean,
  renameInQueue: (from: string, to: string) => Promise<void>,
): Pick<Required<PrimaryMethods>, 'account.list' | 'account.reassign' | 'process.authorize'> => ({
  'account.list': () => [...(people.table?.all ?? [])],
  async 'account.reassign'({ name, personId }) {
    const account = people.table?.named(name);
    if (!account?.personId)
      throw new DrvsError('NotFound', msg`the DRVM has no account ${name} that belongs to a person`, {
        field: 'name',
      });
    const isInUse =
      hasJobs(account.uid) || table.alive().some(({ record }) => record.account?.uid === account.uid);
    if (isInUse)
      throw new DrvsError('StateConflict', msg`the account ${name} still has tasks or jobs`, {
        hint: 'End them first.',
      });
    const changed = await people.reassign(account, personId);
    if (changed.name !== name) await renameInQueue(name, changed.name);
    await nodes.sendSettings();
    return changed;
  },
  // personal-methods.ts has decided.
  'process.authorize': () => ({}),
});
