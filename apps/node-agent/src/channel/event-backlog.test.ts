import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { EventBacklog, MAX_KEPT_EVENTS } from './event-backlog.js';

const folder = mkdtempSync(join(tmpdir(), 'drvs-backlog-'));
afterAll(() => rmSync(folder, { recursive: true }));

const open = (name, errors = []) => new EventBacklog(join(folder, name), (error) => errors.push(error));
const add = (backlog, params) => backlog.add({ name: 'container.event', params });
function flushed(backlog) {
  const sent = [];
  backlog.flush(({ params }) => sent.push(params));
  return sent;
}

test('the next agent sends the events once and in order, without one that a crash cut short', () => {
  add(open('events'), 1);
  appendFileSync(join(folder, 'events'), '\n{"name":"cont');
  add(open('events'), 2);
  expect(flushed(open('events'))).toEqual([1, 2]);
  expect(flushed(open('events'))).toEqual([]);
});

test('the oldest events go when there are too many', () => {
  const backlog = open('many');
  for (let number = 0; number <= 2 * MAX_KEPT_EVENTS; number++) add(backlog, number);
  const sent = flushed(open('many'));
  expect([sent.length, sent.at(-1)]).toEqual([MAX_KEPT_EVENTS, 2 * MAX_KEPT_EVENTS]);
});

test('events stay in memory when the file cannot be written', () => {
  const errors = [];
  const backlog = open('missing/events', errors);
  add(backlog, 1);
  expect([flushed(backlog), errors]).toMatchObject([[1], [{ code: 'ENOENT' }]]);
});
