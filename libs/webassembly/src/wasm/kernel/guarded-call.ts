import { SUSPENDED } from '@drvs/drvmm-core';
import type { ImportModule } from '../../loader/imports.js';
import type { Caller, SystemCall } from './caller.js';

/** What is bound to each import module, by the import's name. */
export type CallTables = Record<ImportModule, Readonly<Record<string, SystemCall>>>;

/** The tables with each call replaced by what `replace` makes of it. */
export function mapCalls(
  tables: CallTables,
  replace: (call: SystemCall, name: string, module: string) => SystemCall,
): CallTables {
  const mapped = Object.entries(tables).map(([module, calls]) => [
    module,
    Object.fromEntries(Object.entries(calls).map(([name, call]) => [name, replace(call, name, module)])),
  ]);
  return Object.fromEntries(mapped);
}

/**
 * A blocking call that begins only when `mustWait` says no. That gets the call's first argument; when it says yes, it has made
 * the process wait for something and left `step` at 0, and is asked again afterwards.
 */
export function guardedCall(
  call: SystemCall,
  mustWait: (caller: Caller, first: number) => boolean,
): SystemCall {
  return (caller, ...args) =>
    caller.step === 0 && mustWait(caller, args[0]!) ? SUSPENDED : call(caller, ...args);
}
