/** Which versions of the API, the agents and the containers work together. A release is a major and a minor number. */

/** Its agents and containers do not report a version of their own. */
export const FIRST_RELEASE = '0.1.0';

/** Of the request that opens the agent channel. */
export const AGENT_VERSION_HEADER = 'x-drvs-agent-version';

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

/** Whether release `current` cannot work with an agent or a container of `version`. It opens the data of every earlier release. */
export const isTooOld = (version: string, current: string): boolean =>
  compareReleases(version, current) < 0 && !areNeighbours(version, current);

/** The release from which a rolling upgrade to `version` starts. */
export function releaseBefore(version: string): string {
  const [major, minor] = numbersOf(version);
  return `${major}.${minor - 1}.0`;
}
