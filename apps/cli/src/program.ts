import { readFileSync } from 'node:fs';
import { parseDurationSeconds } from '@drvs/input';
import { Command } from 'commander';
import { registerAlert } from './commands/alert.js';
import { registerAllocation } from './commands/allocation.js';
import { registerApply } from './commands/apply.js';
import { registerAudit } from './commands/audit.js';
import { registerAuthority } from './commands/authority.js';
import { registerBackup } from './commands/backup.js';
import { registerBatch } from './commands/batch.js';
import { registerCompletion } from './commands/completion.js';
import { registerConsole } from './commands/console.js';
import { registerCopy } from './commands/copy.js';
import { registerCourse } from './commands/course.js';
import { registerDoctor } from './commands/doctor.js';
import { registerDrvm } from './commands/drvm.js';
import { registerEdit } from './commands/edit.js';
import { registerEnergy } from './commands/energy.js';
import { registerEvent } from './commands/event.js';
import { registerGroup } from './commands/group.js';
import { registerImage } from './commands/image.js';
import { registerInventory } from './commands/inventory.js';
import { registerLoan } from './commands/loan.js';
import { registerLogin } from './commands/login.js';
import { registerNode } from './commands/node.js';
import { registerOperation } from './commands/operation.js';
import { registerPlan } from './commands/plan.js';
import { registerPolicy } from './commands/policy.js';
import { registerPortForward } from './commands/port-forward.js';
import { registerProcess } from './commands/process.js';
import { registerProtocols } from './commands/protocols.js';
import { registerQuarantine } from './commands/quarantine.js';
import { registerQuota } from './commands/quota.js';
import { registerRun, separateProgram } from './commands/run.js';
import { registerRuns } from './commands/runs.js';
import { registerSchedule } from './commands/schedule.js';
import { registerSecret } from './commands/secret.js';
import { registerHome } from './commands/self-service.js';
import { registerSession } from './commands/session.js';
import { registerSetting } from './commands/setting.js';
import { registerSim } from './commands/sim.js';
import { registerStack } from './commands/stack.js';
import { registerTelemetry } from './commands/telemetry.js';
import { registerTemplate } from './commands/template.js';
import { registerTenant } from './commands/tenant.js';
import { registerToken } from './commands/token.js';
import { registerTop } from './commands/top.js';
import { registerTotp } from './commands/totp.js';
import { registerUpgrade } from './commands/upgrade.js';
import { registerUsage } from './commands/usage.js';
import { registerUser } from './commands/user.js';
import { registerWebhook } from './commands/webhook.js';
import { addExamples } from './examples.js';
import type { Shell } from './shell.js';

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  version: string;
};

export function buildProgram(shell: Shell): Command {
  const program = new Command('drvs')
    .description('virtual machines larger than any node of the cluster')
    .version(version)
    .option(
      '--json',
      'print the result as one JSON value on standard output, and errors as JSON on standard error',
    )
    .option(
      '--deadline <duration>',
      'roll back the operation if it has not finished within this time, such as 10m',
      parseDurationSeconds,
    )
    .configureHelp({ showGlobalOptions: true })
    // Errors are printed in one place, in main.
    .configureOutput({ outputError: () => undefined })
    .exitOverride()
    .showSuggestionAfterError();
  program.hook('preAction', () => {
    const { json, deadline } = program.opts<{ json?: boolean; deadline?: number }>();
    shell.isJson = json === true;
    shell.deadlineSeconds = deadline ?? null;
  });
  registerStack(program, shell);
  registerDoctor(program, shell);
  registerLogin(program, shell);
  registerAuthority(program, shell);
  registerNode(program, shell);
  registerUpgrade(program, shell);
  registerQuarantine(program, shell);
  registerTenant(program, shell);
  registerQuota(program, shell);
  registerUser(program, shell);
  registerGroup(program, shell);
  registerCourse(program, shell);
  registerToken(program, shell);
  registerSession(program, shell);
  registerTotp(program, shell);
  registerHome(program, shell);
  registerDrvm(program, shell);
  registerBackup(program, shell);
  registerImage(program, shell);
  registerLoan(program, shell);
  registerAllocation(program, shell);
  registerInventory(program, shell);
  registerTemplate(program, shell);
  registerApply(program, shell);
  registerRun(program, shell);
  registerProcess(program, shell);
  registerRuns(program, shell);
  registerBatch(program, shell);
  registerConsole(program, shell);
  registerPortForward(program, shell);
  registerCopy(program, shell);
  registerEdit(program, shell);
  registerOperation(program, shell);
  registerPlan(program, shell);
  registerPolicy(program, shell);
  registerSchedule(program, shell);
  registerTop(program, shell);
  registerTelemetry(program, shell);
  registerUsage(program, shell);
  registerAlert(program, shell);
  registerWebhook(program, shell);
  registerSecret(program, shell);
  registerSetting(program, shell);
  registerEnergy(program, shell);
  registerEvent(program, shell);
  registerAudit(program, shell);
  registerSim(program, shell);
  registerProtocols(program, shell);
  registerCompletion(program, shell);
  addExamples(program);
  return program;
}

/** The words as the parser is to see them: what follows the program of `run` or `console` is that program's own. */
export function prepareWords(program: Command, words: readonly string[]): string[] {
  const at = words.findIndex((word) => !word.startsWith('-'));
  const name = words[at];
  if (name === 'batch' && words[at + 1] === 'submit') {
    const batch = program.commands.find((command) => command.name() === name);
    return [...words.slice(0, at + 1), ...prepared(batch, words.slice(at + 1))];
  }
  return name === 'run' || name === 'console' ? prepared(program, words) : [...words];
}

function prepared(program: Command | undefined, words: readonly string[]): string[] {
  const at = words.findIndex((word) => !word.startsWith('-'));
  const run = program?.commands.find((command) => command.name() === words[at]);
  const takesValue = (word: string): boolean =>
    run?.options.some(({ long, short, required }) => required && (long === word || short === word)) ?? false;
  return [...words.slice(0, at + 1), ...separateProgram(words.slice(at + 1), takesValue)];
}
