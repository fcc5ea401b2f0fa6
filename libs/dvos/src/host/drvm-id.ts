import { DrvsError, msg } from '@drvs/contracts';

/** DRVMs' ids become names of folders and control groups. */
const ID = /^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/;

export function checkDrvmId(drvmId: string): string {
  if (!ID.test(drvmId)) {
    throw new DrvsError('InvalidInput', msg`${JSON.stringify(drvmId)} is not the id of a DRVM`, {
      field: 'drvmId',
      hint: 'An id is 1 to 64 letters, digits, hyphens and underscores.',
    });
  }
  return drvmId;
}
