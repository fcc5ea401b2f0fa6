import { expect, test } from '@jest/globals';
import { isUnknownMethod, isUnknownProcess, unknownMethod, unknownProcess } from './error-reasons.js';
import { DrvsError } from './errors.js';

const kindsOf = (error: DrvsError): boolean[] => {
  const received = DrvsError.fromBody(JSON.parse(JSON.stringify(error.toBody())));
  return [isUnknownMethod(received), isUnknownProcess(received)];
};

test('errors are told apart by their reason, whatever their words', () => {
  expect(kindsOf(unknownMethod('the DRVM has no process 1'))).toEqual([true, false]);
  expect(kindsOf(unknownProcess(7, 'Look again.'))).toEqual([false, true]);
});

test.each([
  ['node1: there is no call named container.enter', [true, false]],
  ['a container has no method process.readOutput', [true, false]],
  ['the DRVM has no process 7', [false, true]],
  ['this node has no container of the DRVM', [false, false]],
])('the error "%s" of 0.5.0, which has no reason, is recognized', (message, kinds) => {
  expect(kindsOf(new DrvsError('NotFound', message))).toEqual(kinds);
});
