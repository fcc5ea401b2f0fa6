const FENCED_PHASES: ReadonlySet<string> = new Set(['fenced', 'evacuating', 'evacuated']);

/** `isFenced` as a Prisma condition. */
export const FENCED = { failure: { phase: { in: [...FENCED_PHASES] } } };

/** Whether a node is proven to be off. */
export const isFenced = ({ failure }: { failure: { phase: string } | null }): boolean =>
  FENCED_PHASES.has(failure?.phase ?? 'well');
