import { describe, expect, it } from '@jest/globals';
import {
  DS,
  ECALLDENIED,
  IpcKernel,
  OK,
  type Owner,
  SERVER_PRIVILEGES,
  SYSTASK,
  USER_PRIVILEGES,
} from '../index.js';
import { message, user } from './testing/kernel-cluster.js';

describe('privileges', () => {
  it('may name the kernel calls one by one', () => {
    const kernel = new IpcKernel({ index: 0, network: { send() {} } });
    const echo: Owner = {
      onMessage: (self, request) => void kernel.reply(self, request.source, request),
    };
    kernel.bind(SYSTASK(0), 'server', echo, SERVER_PRIVILEGES);
    kernel.bind(DS, 'process', {}, { ...SERVER_PRIVILEGES, kernelCalls: new Set([0x61a]) });
    kernel.bind(user(40), 'process', {}, USER_PRIVILEGES);
    expect(kernel.sendrec(DS, SYSTASK(0), message(0x61a))).toBe(OK);
    expect(kernel.sendrec(DS, SYSTASK(0), message(0x61b))).toBe(ECALLDENIED);
    expect(kernel.send(DS, SYSTASK(0), message(0x61b))).toBe(ECALLDENIED);
    expect(kernel.sendrec(user(40), SYSTASK(0), message(0x61a))).toBe(ECALLDENIED);
  });
});
