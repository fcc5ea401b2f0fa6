import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { Probes } from './probes.js';

it('echoes probes, and nothing else, while the main thread is blocked', async () => {
  const finder = createSocket('udp4').bind(0, '127.0.0.1');
  await once(finder, 'listening');
  const self = { index: 0, host: '127.0.0.1', port: finder.address().port };
  await once(finder.close(), 'close');
  const probes = new Probes({ self, watched: () => [], ping: async () => {}, fellSilent() {} });
  const prober = `
    const socket = require('node:dgram').createSocket('udp4', (echo) => {
      console.log(echo.toString('hex'));
      process.exit();
    });
    setInterval(() => {
      for (const hex of ['01', '02ffffffffffffffff', '010000112233445566'])
        socket.send(Buffer.from(hex, 'hex'), ${self.port}, '${self.host}');
    }, 20);`;
  try {
    const echo = execFileSync(process.execPath, ['-e', prober], { encoding: 'utf8', timeout: 50_000 });
    expect(echo).toBe('020000112233445566\n');
  } finally {
    await probes.close();
  }
}, 60_000);
