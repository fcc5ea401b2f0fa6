import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { EVENT_DATA, type EventKind, OPERATION_KINDS } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { drvmCondition } from '../../apps/api/src/drvms/state/drvm-condition.js';
import { maintenanceSteps } from '../../apps/api/src/orchestration/maintenance/maintenance-steps.js';
import type { MaintenanceWork } from '../../apps/api/src/orchestration/maintenance/maintenance-work.js';
import { planOperation } from '../support/operation-steps.js';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const { apiTexts } = JSON.parse(read('apps/portal/src/messages/es.json')) as {
  apiTexts: {
    events: Record<string, Record<string, string>>;
    reasons: Record<string, string>;
    phrases: { en: string }[];
  };
};
const sources = readdirSync(join(root, 'apps/api/src'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts') && !path.startsWith('gen/'))
  .map((path) => [path, read(`apps/api/src/${path}`)] as const);
/** Of a message: the names in braces that are not themselves words of a choice. */
const placeholders = (message: string): string[] =>
  [...message.matchAll(/\{(\w+)[,}]/g)].map(([, name]) => name ?? '');

describe('Events in other languages than English', () => {
  it('are written in one place only, which takes no kind that is not in EVENT_DATA', () => {
    const writers = sources.filter(([, text]) => /\.event\.create(Many)?\(/.test(text)).map(([path]) => path);
    expect(writers.sort()).toEqual(['platform/events/record-event.ts']);
  });

  it.each(Object.keys(EVENT_DATA) as EventKind[])('%s has a translation that uses only its data', (kind) => {
    const [group = '', name = ''] = kind.split(/\.(.*)/);
    const message = apiTexts.events[group]?.[name];
    expect(message).toBeDefined();
    const known = ['tenant', 'drvm', 'node', ...EVENT_DATA[kind]];
    expect(placeholders(message ?? '').filter((each) => !known.includes(each))).toEqual([]);
  });

  it('has no words for kinds that there are not', () => {
    const worded = Object.entries(apiTexts.events).flatMap(([group, names]) =>
      Object.keys(names).map((name) => `${group}.${name}`),
    );
    expect(worded.sort()).toEqual(Object.keys(EVENT_DATA).sort());
  });
});

describe('Reasons of planners in other languages than English', () => {
  /** The words of a type that is a union of them, or of a list. */
  const wordsOf = (path: string, name: string): string[] => {
    const text = read(`libs/policy/src/${path}`);
    const [, body = ''] = text.split(new RegExp(`(?:type|const) ${name} =`));
    return [...(body.split(';')[0] ?? '').matchAll(/'([\w-]+)'/g)].map(([, word]) => word ?? '');
  };

  it.each([
    ['plan/reasons.ts', 'StepReason'],
    ['plan/reasons.ts', 'RejectionRule'],
    ['placement/placement-request.ts', 'PlacementReason'],
    ['placement/placement-request.ts', 'REJECTION_RULES'],
  ])('%s: every %s has its words', (path, name) => {
    const words = wordsOf(path, name);
    expect(words.length).toBeGreaterThan(3);
    expect(words.filter((word) => !(word in apiTexts.reasons))).toEqual([]);
  });
});

describe('Phrases without a code', () => {
  const known = apiTexts.phrases.map(
    ({ en }) => new RegExp(`^${en.replace(/[().]/g, '\\$&').replace(/\{\d}/g, '.+')}$`),
  );
  const unknown = (phrases: string[]): string[] =>
    phrases.filter((phrase) => !known.some((pattern) => pattern.test(phrase)));
  const slices = [{ sliceId: 's', nodeId: 'n', nodeName: 'node1', index: 0 }];

  it('are known of each step of an operation', () => {
    const steps = OPERATION_KINDS.flatMap((kind) => planOperation(kind, slices));
    const works: MaintenanceWork['work'][] = [
      { kind: 'none' },
      { kind: 'wait', withinSeconds: 1 },
      { kind: 'power-cycle' },
    ];
    const asked = {
      nodes: [{ id: 'n', name: 'node1' }],
      atOnce: 1,
      mode: 'return' as const,
      by: { userId: null, tokenId: null, name: 'rosa' },
    };
    steps.push(...works.flatMap((work) => maintenanceSteps({ ...asked, work })));
    const upgrade = { version: '0.3.0', confirmEach: false, restarts: [{ id: 'd', name: 'lab' }] };
    steps.push(...maintenanceSteps({ ...asked, work: works[1], upgrade }));
    expect(steps.length).toBeGreaterThan(20);
    expect(unknown(steps.map(({ name }) => name))).toEqual([]);
  });

  it('are known of each condition of a DRVM', () => {
    const conditions = ['starting', 'degraded', 'stopped', 'failed', 'absent', 'lost'] as const;
    const details = conditions.map(
      (condition) => drvmCondition('running', [{ node: 'node1', index: 0, condition }]).detail,
    );
    expect(unknown(details)).toEqual([]);
  });
});

describe('The languages of the portal', () => {
  const keysOf = (value: object, path = ''): string[] =>
    Object.entries(value).flatMap(([name, inside]) =>
      typeof inside === 'string' ? [`${path}${name}`] : keysOf(inside as object, `${path}${name}.`),
    );

  it('have the same messages, except the translations of API texts', () => {
    const [en, es] = ['en', 'es'].map((language) =>
      keysOf(JSON.parse(read(`apps/portal/src/messages/${language}.json`)) as object)
        .filter((key) => !key.startsWith('apiTexts.'))
        .sort(),
    );
    expect(es).toEqual(en);
  });
});
