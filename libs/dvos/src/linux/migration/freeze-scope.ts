/** Whose tasks a freeze stops: those of one personal account, or without `uid` all of the DRVM. */
export interface FreezeScope {
  readonly uid?: number;
}

export const EVERYONE: FreezeScope = {};

export const covers = (scope: FreezeScope, task: { uid?: number }): boolean =>
  scope.uid === undefined || scope.uid === task.uid;

export const overlap = (a: FreezeScope, b: FreezeScope): boolean => covers(a, b) || covers(b, a);
