import type { Command } from 'commander';
import type { Shell } from '../shell.js';
import { noWait } from './no-wait.js';

export function registerRefresh(node: Command, shell: Shell): void {
  node
    .command('refresh')
    .description('update the runc, CRIU and QEMU that nodes have fetched, and the default guest image')
    .argument('[node...]', 'by default all that are powered on')
    .option('--no-image', 'do not rebuild the default guest image')
    .option('--allow-untested', 'accept versions outside the tested ranges')
    .addOption(noWait())
    .action(
      async (
        names: string[],
        { image, allowUntested, wait }: { image: boolean; allowUntested?: boolean; wait: boolean },
      ) => {
        const body = { nodes: names.length > 0 ? names : undefined, image, allowUntested };
        const ended = await shell.ended(await shell.api.post('/node-refreshes', { body }), wait);
        if (ended === null) return;
        const { lines } = ended.result as { lines: string[] };
        shell.result(
          ended,
          () =>
            `${lines.join('\n') || 'these nodes cannot run linux or vm DRVMs, so nothing was refreshed'}\n`,
        );
      },
    );
}
