// Nest keeps types in a registry of the process, which other test files share: derive no new type here.
import 'reflect-metadata';
import { DrvmView } from '@drvs/contracts';
import { beforeAll, expect, test } from '@jest/globals';
import { buildSchema, type GraphQLSchema } from 'graphql';
import { z } from 'zod';
import { printedSchema } from '../../server/graphql/print-schema.js';
import { objectType } from './derived-types.js';

let schema: GraphQLSchema;
beforeAll(async () => {
  schema = buildSchema(await printedSchema());
});
const fieldsOf = (type) => schema.getType(type).getFields();

test('Drvm has every field of its view, with slices in place of nodes', () => {
  const expected = Object.keys(DrvmView.shape).map((name) => (name === 'nodes' ? 'slices' : name));
  expect(Object.keys(fieldsOf('Drvm'))).toEqual(expect.arrayContaining(expected));
});

test.each([
  ['Drvm', 'id', 'ID!'],
  ['Drvm', 'replicas', 'Int!'],
  ['Drvm', 'protection', 'Protection'],
  ['Drvm', 'slices', '[Slice!]!'],
  ['Backup', 'bytes', 'Float!'],
  ['PlanGain', 'wattsAfter', 'Float!'],
  ['NewWebhookInput', 'events', '[String!]'],
])('%s.%s is %s', (type, field, expected) => {
  expect(String(fieldsOf(type)[field].type)).toBe(expected);
});

test('a description comes from the schema, and lists the values of an enumeration', () => {
  expect(fieldsOf('Drvm').detail.description).toBe(DrvmView.shape.detail.description);
  expect(fieldsOf('Loan').side.description).toBe('One of: lends, borrows');
});

test('a field that GraphQL cannot express is reported by name', () => {
  expect(() => objectType('Labelled', z.object({ labels: z.record(z.string(), z.string()) }))).toThrow(
    'Labelled.labels: GraphQL has no type for a record',
  );
});
