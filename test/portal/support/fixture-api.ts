import { readFileSync } from 'node:fs';
import { DrvsError } from '@drvs/contracts';
import { buildSchema, type GraphQLError, type GraphQLFieldResolver, graphql } from 'graphql';
import { Client, subscriptionExchange } from 'urql';

const schema = buildSchema(
  readFileSync(new URL('../../../apps/api/schema.graphql', import.meta.url), 'utf8'),
);
const ROOTS = [schema.getQueryType(), schema.getMutationType(), schema.getSubscriptionType()];

/**
 * By the name of a query, mutation or subscription: its value, or a function of its arguments. A function may return a
 * promise, and refuses by throwing a `DrvsError`. A subscription sends its value once.
 */
export type Fixtures = Record<string, unknown>;

/** A response that never arrives. */
export const PENDING = new Promise<never>(() => undefined);

/** Answers the portal's requests from fixtures. The API's schema checks each request and each response. */
export class FixtureApi {
  /** Fixtures that are missing or contradict the schema. Any of them fails the test. */
  readonly faults: string[] = [];
  readonly client: Client;
  readonly #calls: { name: string; args: object }[] = [];

  constructor(private readonly fixtures: Fixtures) {
    for (const name of Object.keys(fixtures))
      if (!ROOTS.some((root) => root?.getFields()[name])) this.faults.push(`the API has no ${name}`);
    this.client = new Client({
      url: '/graphql',
      exchanges: [
        subscriptionExchange({
          enableAllOperations: true,
          forwardSubscription: (request, { kind }) => ({
            subscribe: (sink) => {
              void this.#answer(request).then((response) => {
                sink.next(response);
                if (kind !== 'subscription') sink.complete();
              });
              return { unsubscribe: () => undefined };
            },
          }),
        }),
      ],
    });
  }

  /** The arguments of each request for a query, mutation or subscription so far. */
  callsOf(name: string): object[] {
    return this.#calls.filter((call) => call.name === name).map(({ args }) => args);
  }

  async #answer({ query = '', variables }: { query?: string; variables?: Record<string, unknown> }) {
    const { data, errors } = await graphql({
      schema,
      source: query,
      variableValues: variables,
      fieldResolver: this.#resolve,
    });
    // Through JSON, as on the wire.
    return JSON.parse(JSON.stringify({ data, errors: errors?.map((error) => this.#format(error)) }));
  }

  readonly #resolve: GraphQLFieldResolver<Fixtures, unknown> = (
    source,
    args,
    _,
    { fieldName, parentType },
  ) => {
    if (!ROOTS.includes(parentType)) {
      const unknown = Object.keys(source).find((name) => !parentType.getFields()[name]);
      if (unknown) throw new Error(`${parentType.name} has no field ${unknown}`);
      return source[fieldName];
    }
    if (!(fieldName in this.fixtures)) throw new Error(`there is no fixture for ${fieldName}`);
    this.#calls.push({ name: fieldName, args });
    const fixture = this.fixtures[fieldName];
    return typeof fixture === 'function' ? fixture(args) : fixture;
  };

  #format({ message, originalError }: GraphQLError) {
    if (originalError instanceof DrvsError)
      return { message, extensions: { ...originalError.toBody(), status: originalError.status } };
    this.faults.push(message);
    return { message };
  }
}
