import { expect, it } from '@jest/globals';
import { hasWords } from './index.js';

it('finds every word in any of the texts, whatever its case and accents', () => {
  const person = ['mnunez', 'María Núñez', null];
  expect(['', ' ', 'NUNEZ maria', 'núñez ', 'mnu'].filter((words) => !hasWords(words, person))).toEqual([]);
  expect(['maria perez', 'null', '.*'].filter((words) => hasWords(words, person))).toEqual([]);
});
