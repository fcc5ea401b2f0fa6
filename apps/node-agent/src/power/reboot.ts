import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import type { SiteCommands } from '@drvs/dvos/host';
import type { AgentConfig } from '../config.js';

/** The command may install updates first. */
export const REBOOT_COMMAND_MS = 6 * 3_600_000;
/** A shutdown can kill the command that began it. It then ends the agent too, before that reports a failure. */
const SHUTDOWN_MS = 2_000;
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id';

/** Reboots this host by the command that its owner has set in DRVS_REBOOT. */
export class Reboot {
  #running: Promise<void> | undefined;

  constructor(
    private readonly commands: SiteCommands,
    private readonly config: Pick<AgentConfig, 'reboot' | 'bootIdFile'>,
  ) {}

  async describe(): Promise<{ bootId: string; canReboot: boolean }> {
    const { bootIdFile = BOOT_ID_FILE, reboot } = this.config;
    return { bootId: (await readFile(bootIdFile, 'utf8')).trim(), canReboot: reboot !== undefined };
  }

  /** A repeated request joins the command that still runs, and does nothing after the reboot. */
  async from(bootId: string): Promise<void> {
    if ((await this.describe()).bootId !== bootId) return;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
    });
    await this.#running;
  }

  async #run(): Promise<void> {
    const { reboot } = this.config;
    const failure = reboot ? await this.commands.run(reboot) : msg`DRVS_REBOOT is not set`;
    if (failure === undefined) return;
    await delay(SHUTDOWN_MS);
    throw new DrvsError('PowerFailed', msg`the reboot command failed: ${failure}`, {
      hint: 'The node stays cordoned. Run the command there by hand to see why.',
    });
  }
}
