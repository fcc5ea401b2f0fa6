import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ROOT } from './stack.js';

/**
 * Commits the checkout's files as they are now, uncommitted changes included, to a new bare repository. The checkout is only read.
 * @param ignored paths to commit although .gitignore names them
 */
export async function snapshotCheckout(repository: string, ignored: string[] = []): Promise<void> {
  const identity = [
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.org',
    '-c',
    'commit.gpgsign=false',
  ];
  const git = (...args: string[]) =>
    promisify(execFile)('git', [...identity, `--git-dir=${repository}`, `--work-tree=${ROOT}`, ...args], {
      cwd: ROOT,
    });
  await promisify(execFile)('git', ['init', '--quiet', '--bare', repository]);
  await git('add', '--all');
  if (ignored.length > 0) await git('add', '--force', ...ignored);
  await git('commit', '--quiet', '--no-verify', '--message', 'Snapshot');
}
