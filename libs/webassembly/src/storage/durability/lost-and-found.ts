import { existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs';
import { basename, join } from 'node:path';

/** Moves what cannot be used to `lost+found/TIME/` in a container's data folder, where it stays for an operator. */
export function moveToLostAndFound(dataFolder: string, paths: readonly string[]): void {
  const present = paths.filter((path) => existsSync(path));
  if (present.length === 0) return;
  const parent = join(dataFolder, 'lost+found');
  mkdirSync(parent, { recursive: true, mode: 0o700 });
  const folder = mkdtempSync(join(parent, `${new Date().toISOString().replaceAll(':', '')}-`));
  for (const path of present) renameSync(path, join(folder, basename(path)));
}
