import type { DrvmRulesView } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderColumns, renderFacts } from '../output/table.js';
import type { Shell } from '../shell.js';
import { noWait } from './no-wait.js';

const RULES: Readonly<Record<string, string>> = {
  affinity: 'affinity',
  'anti-affinity': 'antiAffinity',
  require: 'require',
  forbid: 'forbid',
  tolerate: 'tolerate',
};

export function registerRules(drvm: Command, shell: Shell): void {
  drvm
    .command('rules')
    .description("show or change a DRVM's placement rules; existing slices do not move")
    .argument('<drvm>')
    .argument(
      '[changes...]',
      'lists that replace the current ones: affinity=aula anti-affinity=banco,cine require=ssd forbid=old tolerate=; an empty list removes the rule',
    )
    .action(async (name: string, words: string[]) => {
      const { api } = shell;
      const rules =
        words.length === 0
          ? await api.get('/drvms/{drvm}/rules', { drvm: name })
          : await api.patch('/drvms/{drvm}/rules', { drvm: name, body: parseRules(words) });
      shell.result(rules, renderRules);
    });

  drvm
    .command('mend')
    .description('fix placement rule violations by moving slices to compliant nodes')
    .argument('<drvm>')
    .addOption(noWait())
    .action(async (name: string, options: { wait: boolean }) => {
      const { api } = shell;
      const operation = await api.post('/drvms/{drvm}/rules/mend', { drvm: name });
      if ((await shell.ended(operation, options.wait)) === null) return;
      shell.result(await api.get('/drvms/{drvm}/rules', { drvm: name }), renderRules);
    });
}

export function parseRules(words: readonly string[]): Record<string, string[]> {
  const change: Record<string, string[]> = {};
  for (const word of words) {
    const at = word.indexOf('=');
    const field = RULES[word.slice(0, Math.max(at, 0))];
    if (field === undefined) {
      throw usage(
        `"${word}" is not a placement rule`,
        `Write one of ${Object.keys(RULES).join(', ')}, as require=ssd.`,
      );
    }
    if (field in change) throw usage(`${word.slice(0, at)} is given twice`);
    // A trait may itself hold "=", as arch=x64 does.
    change[field] = word
      .slice(at + 1)
      .split(',')
      .map((each) => each.trim())
      .filter((each) => each !== '');
  }
  return change;
}

function renderRules(rules: DrvmRulesView): string {
  const list = (words: readonly string[]): string | null => (words.length === 0 ? null : words.join(', '));
  const facts = renderFacts([
    ['DRVM', rules.drvm],
    ['Affinity', list(rules.affinity)],
    ['Anti-affinity', list(rules.antiAffinity)],
    ['Required traits', list(rules.require)],
    ['Forbidden traits', list(rules.forbid)],
    ['Tolerates', list(rules.tolerate)],
  ]);
  if (rules.broken.length === 0) return `${facts}\nAll slices satisfy these rules.\n`;
  const table = renderColumns(rules.broken, { 'VIOLATED ON': 'node', RULE: 'rule', REASON: 'reason' });
  return `${facts}\n${table}\nViolations are not fixed automatically. To fix them: drvs drvm mend ${rules.drvm}\n`;
}
