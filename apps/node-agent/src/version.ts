import { readFileSync } from 'node:fs';

/** Of the files on disk, which a package upgrade replaces while the agent runs. */
export function installedVersion(): string {
  const manifest = readFileSync(new URL('../package.json', import.meta.url), 'utf8');
  return (JSON.parse(manifest) as { version: string }).version;
}

export const AGENT_VERSION = installedVersion();
