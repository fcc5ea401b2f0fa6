import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { DrvmScreen } from '../../apps/portal/src/app/(portal)/drvms/[name]/drvm-screen.js';
import { aProcess, ofDrvmScreen } from './support/fixtures.js';
import { screen, show, user, waitFor, within } from './support/show.js';

describe('the portal over plain HTTP, where browsers have no `crypto.randomUUID`', () => {
  beforeAll(() => Object.defineProperty(crypto, 'randomUUID', { value: undefined, configurable: true }));
  afterAll(() => Reflect.deleteProperty(crypto, 'randomUUID'));

  it('runs a program', async () => {
    const api = await show(<DrvmScreen name="aula" id={null} />, {
      api: { ...ofDrvmScreen(), runProgram: aProcess() },
      address: '/drvms/aula?run=1',
    });
    await user.click(
      within(await screen.findByRole('dialog')).getByRole('button', { name: 'Run a program' }),
    );
    await waitFor(() =>
      expect(api.callsOf('runProgram')).toMatchObject([{ input: { requestKey: expect.any(String) } }]),
    );
  });
});
