import { readdirSync, readFileSync } from 'node:fs';
import { valueOr } from '@drvs/contracts';

/** The trimmed text of a file of the kernel, or null when it is not there or says nothing (a link that is down). */
export function readText(path: string): string | null {
  return valueOr(() => readFileSync(path, 'utf8').trim(), null);
}

export function listNames(path: string): string[] {
  return valueOr(() => readdirSync(path).sort(), []);
}
