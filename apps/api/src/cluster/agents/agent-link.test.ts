import { DrvsError, isUnknownMethod, unknownMethod } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { AgentCalls } from './agent-link.js';

const OLD_DRVM = 'the DRVM still runs an older version of DRVS';

test.each([
  [
    'an agent',
    new DrvsError('InvalidInput', 'no such option', { field: 'method' }),
    'agent of node1 is too old',
  ],
  ['a container', unknownMethod('no such method'), OLD_DRVM],
  ['a container of 0.5.0', new DrvsError('NotFound', 'agent: there is no call named process.list'), OLD_DRVM],
])(
  'a method that %s lacks is explained to the user, and callers still recognize it',
  async (_, refusal, words) => {
    const agent = new AgentCalls('id', 'node1', () => Promise.reject(refusal));
    const error = await agent.callContainer('drvm', 'process.list', {}).catch((thrown) => thrown);
    expect(error.message).toContain(words);
    expect(isUnknownMethod(error)).toBe(true);
  },
);
