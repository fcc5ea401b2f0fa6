import type { Command } from 'commander';
import type { Shell } from '../shell.js';

export function registerAuthority(program: Command, shell: Shell): void {
  program
    .command('authority')
    .description("print the fingerprint of the cluster's TLS authority")
    .option('--pem', 'print its certificate instead, for browsers and other programs')
    .action(async (options: { pem?: boolean }) => {
      const view = await shell.api.get('/authority');
      shell.result(view, ({ certificate, fingerprint }) => `${options.pem ? certificate : fingerprint}\n`);
    });
}
