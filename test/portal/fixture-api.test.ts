import { describe, expect, it } from '@jest/globals';
import { FixtureApi } from './support/fixture-api.js';

describe('the fixtures of component tests', () => {
  it.each([
    ['a correct fixture', { me: { name: 'ana' } }, []],
    ['a missing fixture', {}, ['there is no fixture for me']],
    ['an unknown query', { me: { name: 'ana' }, you: {} }, ['the API has no you']],
    ['an unknown field', { me: { name: 'ana', age: 30 } }, [expect.stringMatching(/has no field age$/)]],
    ['a missing field', { me: {} }, [expect.stringMatching(/^Cannot return null for non-nullable field/)]],
    ['a value of another type', { me: { name: [] } }, [expect.stringMatching(/^String cannot represent/)]],
  ])('are checked against the schema of the API: %s', async (_, fixtures, faults) => {
    const api = new FixtureApi(fixtures);
    await api.client.query('query Me { me { name } }', {});
    expect(api.faults).toEqual(faults);
  });
});
