import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  ALERT_METRICS,
  EVENT_DATA,
  type EventKind,
  MIGRATION_CHECKS,
  OPERATION_KINDS,
} from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import { SETTING_KEYS } from '../../apps/api/src/platform/settings/settings.js';

const root = join(import.meta.dirname, '../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const { apiTexts } = JSON.parse(read('apps/portal/src/messages/es.json')) as {
  apiTexts: {
    events: Record<string, Record<string, string>>;
    reasons: Record<string, string>;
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

describe('Codes in other languages than English', () => {
  const spanish = JSON.parse(read('apps/portal/src/messages/es.json'));
  const jobs = readdirSync(join(root, 'libs/dvos/src/linux/jobs'), { recursive: true, encoding: 'utf8' })
    .filter((path) => /(?<!\.test)\.ts$/.test(path))
    .map((path) => read(`libs/dvos/src/linux/jobs/${path}`));
  const jobReasons = [...jobs.join('\n').matchAll(/\breason(?::| =| \?\?)[^'\n]*'([A-Z][a-z]\w+|QOS\w+)'/g)];

  it.each([
    ['jobs.reasons', jobReasons.map(([, reason]) => reason)],
    ['migrate.checks', MIGRATION_CHECKS],
    ['alerts.metrics', ALERT_METRICS],
    ['operation.kinds', OPERATION_KINDS],
    // The screen of backups has fields of its own for these.
    ['settings.names', SETTING_KEYS.filter((key) => !key.startsWith('backup.'))],
  ])('%s has words for each code', (group, codes) => {
    const wordsOf = (code) => `${group}.${code}`.split('.').reduce((inside, key) => inside?.[key], spanish);
    expect(codes.length).toBeGreaterThan(5);
    expect(codes.filter((code) => typeof wordsOf(code) !== 'string')).toEqual([]);
  });
});

describe('The languages of the portal', () => {
  const keysOf = (value: object, path = ''): string[] =>
    Object.entries(value).flatMap(([name, inside]) =>
      typeof inside === 'string' ? [`${path}${name}`] : keysOf(inside as object, `${path}${name}.`),
    );

  it.each(['en', 'es'])('%s tells nobody at sign-in about the launcher, and says department', (language) => {
    const messages = read(`apps/portal/src/messages/${language}.json`);
    expect(JSON.stringify(JSON.parse(messages).login)).not.toContain('drvs up');
    expect(messages.match(/": ".* tenants?\b.*/g)).toBeNull();
  });

  it('have the same messages, except the translations of API texts', () => {
    const [en, es] = ['en', 'es'].map((language) =>
      keysOf(JSON.parse(read(`apps/portal/src/messages/${language}.json`)) as object)
        .filter((key) => !key.startsWith('apiTexts.'))
        .sort(),
    );
    expect(es).toEqual(en);
  });
});
