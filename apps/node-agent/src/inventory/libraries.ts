import { execFileSync } from 'node:child_process';
import { type NodeLibraries, valueOr } from '@drvs/contracts';

const TIMEOUT_MS = 10_000;

let found: NodeLibraries | undefined;

/** They are read once, because nvidia-smi can take seconds. */
export function hostLibraries(): NodeLibraries {
  found ??= {
    glibc: versionIn('getconf', ['GNU_LIBC_VERSION'], /^glibc (\d{1,3}\.\d{1,3})/),
    cuda: versionIn('nvidia-smi', ['--query', '--display=COMPUTE'], /^CUDA Version\s*: (\d{1,3}\.\d{1,3})/m),
  };
  return found;
}

/** Undefined if the host lacks the program, or if it fails. */
function versionIn(program: string, args: readonly string[], pattern: RegExp): string | undefined {
  const options = { encoding: 'utf8', timeout: TIMEOUT_MS, killSignal: 'SIGKILL', stdio: 'pipe' } as const;
  return valueOr(() => pattern.exec(execFileSync(program, args, options))?.[1], undefined);
}
