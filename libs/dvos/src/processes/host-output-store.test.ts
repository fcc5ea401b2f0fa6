import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { HostOutputStore, SEGMENT_BYTES } from './host-output-store.js';

test('unacknowledged output outlasts rotation and newer logs', () => {
  const dataFolder = mkdtempSync(join(tmpdir(), 'drvs-logs-'));
  const store = new HostOutputStore({ dataFolder, maxLines: 1 });
  try {
    store.create(1);
    store.retain(1, 0);
    store.append(1, 'stdout', new Uint8Array(3 * SEGMENT_BYTES));
    store.finish(1);
    store.create(2);
    expect(store.extent(1)).toEqual({ start: 0, end: 3 * SEGMENT_BYTES });
    store.retain(1, null);
    store.create(3);
    expect(store.extent(1)).toBeNull();
  } finally {
    store.close();
    rmSync(dataFolder, { recursive: true });
  }
});

test('a late call to a closed store leaves the files of its successor open', () => {
  const dataFolder = mkdtempSync(join(tmpdir(), 'drvs-logs-'));
  const former = new HostOutputStore({ dataFolder });
  former.create(1);
  former.close();
  const next = new HostOutputStore({ dataFolder });
  try {
    next.create(2);
    former.finish(1);
    next.append(2, 'stdout', Buffer.from('kept'));
    next.finish(2);
    expect(next.read(2, 0, 10).map(({ bytes }) => Buffer.from(bytes).toString())).toEqual(['kept']);
  } finally {
    next.close();
    rmSync(dataFolder, { recursive: true });
  }
});
