import { afterEach, expect, jest, test } from '@jest/globals';
import { Listings } from './listings.js';

const PAGE = 'x'.repeat(256 * 1024);
const begin = (listings, user, token, lines = [PAGE, 'last']) =>
  listings.firstPage('squeue', token, { user, lines: lines.values(), end: [] });
const finish = (listings, token) => listings.page('squeue', token, 1)[1];

afterEach(() => jest.restoreAllMocks());

test('a person’s ninth long listing waits for one of their own, and a colleague’s does not', () => {
  const listings = new Listings();
  for (let count = 0; count < 8; count++) begin(listings, 'ana', `ana ${count}`);
  expect(() => begin(listings, 'ana', 'ninth')).toThrow('too many long listings');
  expect(begin(listings, 'ana', 'short', ['only'])).toEqual(['out', 'only\n']);
  begin(listings, 'beto', 'beto');
  finish(listings, 'ana 3');
  begin(listings, 'ana', 'ninth');
  for (const token of ['ana 0', 'beto', 'ninth']) expect(finish(listings, token)).toBe('last\n');
});

test('a full store drops only an idle listing, of the person who has the most', () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(0);
  const listings = new Listings();
  for (let count = 0; count < 32; count++) begin(listings, `person${Math.min(count, 30)}`, `${count}`);
  expect(() => begin(listings, 'ana', 'ana')).toThrow('too many long listings');
  now.mockReturnValue(11_000);
  begin(listings, 'ana', 'ana');
  expect(() => finish(listings, '30')).toThrow('interrupted');
  expect(finish(listings, '0')).toBe('last\n');
});
