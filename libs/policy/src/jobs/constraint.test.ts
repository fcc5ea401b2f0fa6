import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { InvalidConstraint, parseConstraint } from './constraint.js';
import { featuresOf } from './node-rule.js';

const SEEDED = { seed: 1, numRuns: 2_000 };

test.each([
  ['a&b', true],
  ['a,c', false],
  ['c|rack=r1', true],
  ['a|b&c', false],
  ['a|(b&c)', true],
])('a node with a, b and rack=r1 meets %s: %s', (text, isMet) =>
  expect(parseConstraint(text).isMetBy(['a', 'b', 'rack=r1'])).toBe(isMet),
);

test.each([
  ['a&', 'missing or malformed'],
  ['a b', 'missing or malformed'],
  ['(a', 'not closed'],
  ['a)', 'opening parenthesis'],
  ['[a|b]', 'not supported'],
  ['a*2', 'not supported'],
  [`${'('.repeat(9)}a${')'.repeat(9)}`, '8 levels'],
  ['('.repeat(100_000), '512 characters'],
])('malformed constraint %# is refused with its cause', (text, cause) =>
  expect(() => parseConstraint(text)).toThrow(cause),
);

test('any text is parsed with all its names, or refused as an invalid constraint', async () => {
  const unit = fc.constantFrom(...'aab&|,()()[* \0é');
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 12 }), (text) => {
      let parsed: ReturnType<typeof parseConstraint>;
      try {
        parsed = parseConstraint(text);
      } catch (error) {
        return error instanceof InvalidConstraint;
      }
      return (
        parsed.names.join('') === text.replace(/[&|,()]/g, '') &&
        parsed.isMetBy(parsed.names) &&
        !parsed.isMetBy([])
      );
    }),
    SEEDED,
  );
});

test('a printed expression tree evaluates as the tree does', async () => {
  const has = ['a', 'b'];
  const treeOf = (depth: number): fc.Arbitrary<[string, boolean]> => {
    const leaf = fc
      .constantFrom('a', 'b', 'c', 'd')
      .map((name): [string, boolean] => [name, has.includes(name)]);
    if (depth === 0) return leaf;
    const branch = fc
      .tuple(treeOf(depth - 1), fc.boolean(), treeOf(depth - 1))
      .map(([[left, x], isAny, [right, y]]): [string, boolean] =>
        isAny ? [`${left}|(${right})`, x || y] : [`${left}&(${right})`, x && y],
      );
    return fc.oneof(leaf, branch, branch);
  };
  await fc.assert(
    fc.property(treeOf(5), ([text, value]) => parseConstraint(text).isMetBy(has) === value),
    SEEDED,
  );
});

test('features are the traits of hardware, with plain names for those of the CPU', () =>
  expect(featuresOf(['cpu:avx512f', 'pool:a', 'dvos:linux', 'ssd'])).toEqual([
    'avx512',
    'avx512f',
    'cpu:avx512f',
    'ssd',
  ]));
