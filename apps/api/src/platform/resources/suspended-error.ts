import { DrvsError, msg } from '@drvs/contracts';

export const suspendedError = (name: string): DrvsError =>
  new DrvsError('StateConflict', msg`${name} is suspended`, {
    hint: msg`Resume it with \`drvs drvm resume ${name}\`.`,
    details: { reason: 'suspended' },
  });
