/** The kind and the accounts of a DRVM whose creation does not name them, for every interface. */

import { type Localizable, msg } from '@drvs/contracts';
import type { DefaultDvos } from '../../platform/settings/site.service.js';
import type { NewDrvm, SettledDrvm } from './drvm-request.js';

/** A `linux` DRVM without an owner is open to its department, so each person gets an account. */
export function withDefaults(asked: NewDrvm, { defaultDvos }: DefaultDvos): SettledDrvm {
  const { dvos = defaultDvos, owner } = asked;
  const accounts = asked.accounts ?? (dvos === 'linux' && owner === undefined ? 'personal' : undefined);
  return { ...asked, dvos, accounts };
}

/** Says so where a request gets `mol` in place of `linux`. */
export function defaultWarnings({ dvos }: { dvos?: unknown }, { lacksLinux }: DefaultDvos): Localizable[] {
  if (dvos !== undefined || !lacksLinux) return [];
  return [
    msg`no node offers linux, so the kind is mol, which runs only WebAssembly programs; \`drvs node show NODE\` says what a node lacks`,
  ];
}

/** The field of a response, which is absent without warnings. */
export function warningsField(asked: NewDrvm, site: DefaultDvos): { warnings?: string[] } {
  const warnings = defaultWarnings(asked, site).map(String);
  return warnings.length > 0 ? { warnings } : {};
}
