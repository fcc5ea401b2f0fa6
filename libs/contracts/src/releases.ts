/** Which versions of the API, the agents and the containers work together. A release is a major and a minor number. */

/** Its agents and containers do not report a version of their own. */
export const FIRST_RELEASE = '0.1.0';

/** Of the request that opens the agent channel. */
export const AGENT_VERSION_HEADER = 'x-drvs-agent-version';

/** Processes migrate between containers from this release on. A release that raises `LOADER_VERSION` must raise it. */
const SAME_PROCESS_FORMAT_SINCE = '0.2.0';

/** This release and earlier ones are upgraded to from any release before them. Raise it when test/compatibility shows that. */
const DIRECT_UPGRADES_UNTIL = '0.6.0';

const VERSION = /^(\d{1,6})\.(\d{1,6})\.(\d{1,6})([-+][\w.+-]{1,40})?$/;

export const isVersion = (text: string): boolean => VERSION.test(text);

/** What is not a version counts as 0.0.0. */
function numbersOf(version: string): [major: number, minor: number, patch: number] {
  const [, major = 0, minor = 0, patch = 0] = VERSION.exec(version) ?? [];
  return [Number(major), Number(minor), Number(patch)];
}

/** Negative when `a` is of an earlier release; patch numbers do not count. */
export function compareReleases(a: string, b: string): number {
  const [first, second] = [numbersOf(a), numbersOf(b)];
  return first[0] - second[0] || first[1] - second[1];
}

export const isOlderVersion = (a: string, b: string): boolean =>
  (compareReleases(a, b) || numbersOf(a)[2] - numbersOf(b)[2]) < 0;

/** Of the same release, or of two that follow each other. */
export const areNeighbours = (a: string, b: string): boolean =>
  numbersOf(a)[0] === numbersOf(b)[0] && Math.abs(compareReleases(a, b)) <= 1;

/** Whether `to` opens the data of `from`, and works with its agents. */
export const canUpgrade = (from: string, to: string): boolean =>
  compareReleases(from, to) <= 0 &&
  (areNeighbours(from, to) ||
    (compareReleases(from, FIRST_RELEASE) >= 0 && compareReleases(to, DIRECT_UPGRADES_UNTIL) <= 0));

/** A container of this version cannot exchange processes with a current one, so only a restart of its DRVM replaces it. */
export const hasOldProcessFormat = (version: string): boolean =>
  compareReleases(version, SAME_PROCESS_FORMAT_SINCE) < 0;
