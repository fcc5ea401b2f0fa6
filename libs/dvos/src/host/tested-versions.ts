/** The versions of runc, CRIU and QEMU that DRVS is tested with. docs/operating/linux-nodes.md lists them too. */

/** Both ends are `MAJOR.MINOR`, and include their patch releases. */
export interface VersionRange {
  readonly from: string;
  readonly to: string;
}

export const TESTED_VERSIONS = {
  runc: { from: '1.4', to: '1.4' },
  criu: { from: '4.2', to: '4.2' },
  qemu: { from: '7.2', to: '10.0' },
} satisfies Record<string, VersionRange>;

export const compareVersions = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });

export function isInRange(version: string, { from, to }: VersionRange): boolean {
  const release = version.split('.').slice(0, 2).join('.');
  return compareVersions(from, release) <= 0 && compareVersions(release, to) <= 0;
}

export const describeRange = ({ from, to }: VersionRange): string =>
  from === to ? from : `${from} to ${to}`;
