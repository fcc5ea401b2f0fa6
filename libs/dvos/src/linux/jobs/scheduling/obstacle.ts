import type { Localizable } from '@drvs/contracts';

/** Why a job waits. */
export interface Obstacle {
  /** As `squeue` shows it. */
  readonly reason: string;
  readonly detail?: Localizable;
  /** The job could start in a larger DRVM. */
  readonly lacksResources?: boolean;
}
