import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export const NATIVE = join(import.meta.dirname, '../../libs/dvos/native');
export const SANITIZERS = ['-fsanitize=address,undefined', '-fno-sanitize-recover=all'];

/** @throws an error with the compiler's messages */
export const compile = (compiler: string, args: string[]) =>
  execFileSync(compiler, ['-std=gnu11', '-O1', '-g', ...args], { stdio: 'pipe' });
