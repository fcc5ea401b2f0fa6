/** Personal accounts in a `linux` DRVM (docs/internals/people.md). */
import { z } from 'zod';

export const AccountMode = z.enum(['shared', 'personal']);
export type AccountMode = z.infer<typeof AccountMode>;

export const FIRST_PERSONAL_UID = 2_000;
/** Of one DRVM, including retired ones. */
export const MAX_ACCOUNTS = 5_000;
export const SHARED_FOLDER = '/home/shared';

/** It names a folder and a line of `/etc/passwd`. */
export const AccountName = z.string().regex(/^\w[\w.+@-]{0,199}$/);

/** The user of a task. All accounts have the group `TASK_UID`. */
export const TaskAccount = z.object({
  name: AccountName,
  uid: z
    .int()
    .min(FIRST_PERSONAL_UID)
    .max(FIRST_PERSONAL_UID + MAX_ACCOUNTS - 1),
});
export type TaskAccount = z.infer<typeof TaskAccount>;

/** @param account undefined for the shared account */
export const homeOf = (account: Pick<TaskAccount, 'name'> | undefined): string =>
  account ? `/home/${account.name}` : '/home';

/** The person for whom the API calls a DRVM. It travels as the parameter `asker` of any container method. */
export const Asker = z.object({
  id: z.string().max(100),
  name: z.string().max(255),
  access: z.enum(['view', 'use', 'manage']),
});
export type Asker = z.infer<typeof Asker>;

/** An account with the id of its person, which is null once it is retired. */
export const StoredAccount = TaskAccount.extend({ personId: z.string().max(100).nullable() });
export type StoredAccount = z.infer<typeof StoredAccount>;

export const AccountView = z
  .object({
    name: z.string().meta({ example: 'ana' }),
    uid: z.int(),
    home: z.string().meta({ example: '/home/ana' }),
    state: z
      .enum(['active', 'left', 'retired'])
      .describe('`left`: its person no longer exists. `retired`: a manager has freed its former name'),
    isOwn: z.boolean().describe("Whether it is the caller's"),
  })
  .describe("A person's account in a DRVM");
export type AccountView = z.infer<typeof AccountView>;

export const AccountAction = z
  .enum(['retire', 'transfer'])
  .describe(
    '`retire` renames the account and its home to NAME.UID. `transfer` gives both to the user who has that name now',
  );
export type AccountAction = z.infer<typeof AccountAction>;

export const PeopleMethods = {
  'account.list': { params: z.object({}), result: z.array(StoredAccount) },
  /** Gives an account to another person, or retires it if `personId` is null. */
  'account.reassign': {
    params: z.object({ name: z.string(), personId: z.string().nullable() }),
    result: StoredAccount,
  },
  /** Fails unless the asker may act on the task. For what the API then does on its own. */
  'process.authorize': {
    params: z.object({ pid: z.int(), action: z.string().max(100) }),
    result: z.object({}),
  },
} as const;
