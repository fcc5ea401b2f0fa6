// The allowed clients of a published port.
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { freePort } from '../../support/ports.js';
import { eventually } from '../../support/stack.js';
import type { StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

/** A shell script that sends `served` to each client of port 80. */
export const SERVER = `exec perl -MIO::Socket::INET -e '$| = 1; $s = IO::Socket::INET->new(LocalPort => 80, Listen => 5);
  print "ready"; while (1) { $c = $s->accept or next; print $c "served"; close $c }'`;

/** @param drvm a running `linux` DRVM on node1 that an earlier group creates */
export function publishedPortTests(site: StoredSite, drvm: string) {
  let port: number;

  beforeAll(async () => {
    port = await freePort();
    await site.drvs(`drvm network ${drvm} --publish node1:${port}:80@127.0.0.2/32`);
    await site.start(drvm, SERVER);
  });

  test('its published port leads to the resumed server, for the allowed client only', async () => {
    const read = (localAddress: string) => text(connect({ host: '127.0.0.1', port, localAddress }));
    expect(await eventually('the port is published', () => read('127.0.0.2'))).toBe('served');
    expect(await read('127.0.0.3').catch(({ code }) => code)).toMatch(/^(ECONNRESET)?$/);
  });
}
