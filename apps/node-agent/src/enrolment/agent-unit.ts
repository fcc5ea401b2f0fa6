import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { DrvsError } from '@drvs/contracts';

const UNIT = 'drvs-agent.service';

async function systemctl(...args: string[]): Promise<string> {
  return (await promisify(execFile)('systemctl', [...args, UNIT])).stdout.trim();
}

const reasonOf = (error: unknown): string =>
  (error as { stderr?: string }).stderr?.trim().split('\n')[0] || (error as Error).message;

/** The agent's systemd unit, as the Debian package installs it. */
export const agentUnit = {
  async requireInstalled(): Promise<void> {
    const state = await systemctl('show', '--value', '--property=LoadState').catch(reasonOf);
    if (state === 'loaded') return;
    throw new DrvsError('StateConflict', `systemd cannot start ${UNIT}: ${state}`, {
      hint:
        state === 'masked'
          ? `Run \`systemctl unmask ${UNIT}\`.`
          : 'Install the package drvs-agent on a machine that runs systemd, or run the agent yourself (docs/operating/without-packages.md).',
    });
  },

  /** A restart ends no program. */
  async enableAndStart(mustRestart: boolean, hint: string): Promise<void> {
    try {
      await systemctl('enable');
      await systemctl(mustRestart ? 'restart' : 'start');
    } catch (error) {
      throw new DrvsError(
        'StateConflict',
        `the node is enrolled, but ${UNIT} did not start: ${reasonOf(error)}`,
        {
          hint,
        },
      );
    }
  },

  isActive: (): Promise<boolean> =>
    systemctl('is-active').then(
      () => true,
      () => false,
    ),
};
