import type { Actor } from '../../platform/access/actor.js';

/** The name under which a DRVM knows an actor's work. A token works for its owner. */
export const personOf = ({ owner, name }: Actor): string => owner ?? name;
