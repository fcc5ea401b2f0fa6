import { DrvsError, msg } from '@drvs/contracts';
import { Parts } from '../primary/parts.js';
import { Task } from '../primary/task.js';
import { PrimaryMethods } from '../primary/task-system.js';
import { endSessions, isSession } from './account-sessions.js';

/** @param hasJobs whether jobs of the account wait or run */
export const accountMethods = (
  {
    people,
    table,
    nodes,
    tasks,
    signal,
    files,
  }: Parts<'people' | 'table' | 'nodes' | 'tasks' | 'signal' | 'files'>,
  hasJobs: (uid: number) => boolean,
  renameInQueue: (from: string, to: string) => Promise<void>,
): Pick<
  Required<PrimaryMethods>,
  'account.list' | 'account.limitDisk' | 'account.reassign' | 'process.authorize'
> => ({
  async 'account.list'() {
    await files.usage.refresh();
    return (people.table?.all ?? []).map((account) => ({
      ...account,
      disk: files.usage.diskOf(account.uid),
    }));
  },
  async 'account.limitDisk'({ name, limitMiB }) {
    const account = await people.table?.limitDisk(name, limitMiB ?? undefined);
    if (account === undefined)
      throw new DrvsError('NotFound', msg`the DRVM has no account ${name}`, {
        field: 'name',
        hint: 'A person gets an account at their first use of the DRVM.',
      });
    await files.usage.refresh();
    return { ...account, disk: files.usage.diskOf(account.uid) };
  },
  async 'account.reassign'({ name, personId }) {
    const account = people.table?.named(name);
    if (!account?.personId)
      throw new DrvsError('NotFound', msg`the DRVM has no account ${name} that belongs to a person`, {
        field: 'name',
      });
    const own = (): Task[] => table.alive().filter(({ record }) => record.account?.uid === account.uid);
    // The mapping, and not a transfer, decides who works as a site account.
    const changesHands = personId === null || (personId !== account.personId && !people.hasSiteAccounts);
    if (changesHands && !hasJobs(account.uid) && own().every(isSession))
      await endSessions({ tasks, signal }, own(), 'its account was transferred or retired');
    if (hasJobs(account.uid) || own().length > 0)
      throw new DrvsError('StateConflict', msg`the account ${name} still has tasks or jobs`, {
        hint: 'End them first.',
      });
    const changed = await people.reassign(account, personId);
    if (changed.name !== name) await renameInQueue(name, changed.name);
    await nodes.sendSettings();
    return { ...changed, disk: files.usage.diskOf(changed.uid) };
  },
  // personal-methods.ts has decided.
  'process.authorize': () => ({}),
});
