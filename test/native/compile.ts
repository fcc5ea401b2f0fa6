import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const NATIVE = join(import.meta.dirname, '../../libs/dvos/native');
export const SANITIZERS = ['-fsanitize=address,undefined', '-fno-sanitize-recover=all'];

/** @throws an error with the compiler's messages */
export const compile = (compiler: string, args: string[]) =>
  execFileSync(compiler, ['-std=gnu11', '-O1', '-g', ...args], { stdio: 'pipe' });

/**
 * Writes `settings.c`, which sends reports to files in the same folder: the programs get no variables from a test.
 * They keep their memory until they end, and init, as pid 1, must have no signal handlers.
 */
export function writeSanitizerSettings(folder: string) {
  const options = `log_path=${folder}/report:detect_leaks=0:handle_segv=0:handle_sigbus=0:handle_sigfpe=0`;
  const settings = ['asan', 'ubsan'].map(
    (name) => `const char *__${name}_default_options(void) { return "${options}"; }`,
  );
  writeFileSync(join(folder, 'settings.c'), settings.join('\n'));
}
