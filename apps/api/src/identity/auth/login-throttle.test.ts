import { expect, test } from '@jest/globals';
import { clientNetwork } from '../../platform/http/client-network.js';
import { LoginThrottle } from './login-throttle.js';

const right = async () => true;
const wrong = async () => false;
const times = <T>(length: number, each: (n: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, n) => each(n)));

test('a classroom that mistypes is slowed down, and everybody still signs in', async () => {
  const pauses: number[] = [];
  const throttle = new LoginThrottle(
    () => 0,
    async (ms) => void pauses.push(ms),
  );
  await times(100, (n) => throttle.attempt(`student${n}`, 'nat', wrong));
  expect(await times(100, (n) => throttle.attempt(`student${n}`, 'nat', right))).not.toContain(false);
  expect(await times(100, () => throttle.attempt('shared', 'nat', right))).not.toContain(false);
  expect(pauses).toHaveLength(60);
});

test('an account guessed from many addresses gives each one try, and still admits its owner', async () => {
  const throttle = new LoginThrottle(() => 0);
  await times(40, (n) => throttle.attempt('admin', `address${n}`, wrong));
  await expect(throttle.attempt('admin', 'address0', wrong)).rejects.toThrow('too many failed');
  expect(await throttle.attempt('admin', 'office', right)).toBe(true);
});

test('the queue of an address is bounded', async () => {
  const throttle = new LoginThrottle(() => 0);
  await expect(times(257, (n) => throttle.attempt(`user${n}`, 'nat', right))).rejects.toThrow('concurrent');
});

test.each([
  ['192.0.2.1', '192.0.2.1'],
  ['::ffff:192.0.2.1', '192.0.2.1'],
  ['2001:db8::1', '2001:db8:0:0::/64'],
  ['2001:0DB8::7:a:b:c:d', '2001:db8:0:7::/64'],
])('%s counts as %s', (address, network) => {
  expect(clientNetwork(address)).toBe(network);
});
