// Reads all that REST and GraphQL show one person, so that a test of privacy also covers the routes that are added later.
import { readFileSync } from 'node:fs';
import { buildSchema, getNamedType, isLeafType, isObjectType, isRequiredArgument } from 'graphql';
import { ROOT, type Stack } from './stack.js';

const MAX_DEPTH = 3;
/** These wait for an end, or leave for another site. */
const LEFT_OUT = /\/wait$|\/oidc|\/lti\/login|openapi/;

const apiFile = (name) => readFileSync(`${ROOT}/apps/api/${name}`, 'utf8');

function selectionOf(type, depth = 1) {
  const named = getNamedType(type);
  if (isLeafType(named)) return '';
  const fields = Object.values(isObjectType(named) ? named.getFields() : {})
    .filter((field) => !field.args.some(isRequiredArgument))
    .filter((field) => depth < MAX_DEPTH || isLeafType(getNamedType(field.type)));
  return `{ __typename ${fields.map((field) => `${field.name} ${selectionOf(field.type, depth + 1)}`).join(' ')} }`;
}

/**
 * @param values by the name of a parameter. A request that needs another parameter is left out. GraphQL's optional ones are given too.
 * @returns the text of each response, by request
 */
export async function readEverything(stack: Stack, token: string, values: Record<string, string | number>) {
  const seen = new Map<string, string>();
  const isKnown = ({ name }) => name in values;
  for (const [route, { get }] of Object.entries(JSON.parse(apiFile('openapi.json')).paths)) {
    const needed = get?.parameters?.filter(({ required }) => required) ?? [];
    if (!get || LEFT_OUT.test(route) || !needed.every(isKnown)) continue;
    const url = new URL(
      route.replace(/\{(\w+)\}/g, (_, name) => `${values[name]}`),
      stack.url,
    );
    for (const { name, in: place } of needed)
      if (place === 'query') url.searchParams.set(name, `${values[name]}`);
    const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
    seen.set(url.pathname + url.search, await response.text());
  }
  for (const field of Object.values(buildSchema(apiFile('schema.graphql')).getQueryType().getFields())) {
    const needed = field.args.filter(isRequiredArgument);
    if (!needed.every(isKnown)) continue;
    const args = field.args.filter(isKnown).map(({ name, type }) => {
      const value = getNamedType(type).name === 'Int' ? values[name] : `"${values[name]}"`;
      return `${name}: ${value}`;
    });
    const call = args.length > 0 ? `${field.name}(${args})` : field.name;
    const response = await stack.graphql(`{ ${call} ${selectionOf(field.type)} }`, {}, token);
    seen.set(call, JSON.stringify(response));
  }
  return seen;
}
