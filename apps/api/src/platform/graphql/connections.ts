import type { Page } from '@drvs/contracts';
import type { Type } from '@nestjs/common';
import { ArgsType, Field, Int, ObjectType } from '@nestjs/graphql';
import { encodeCursor, PageQuery } from '../http/paging.js';

/** Lists as Relay's connections; the cursors are those of REST's pages. */
@ObjectType()
export class PageInfo {
  @Field() hasNextPage!: boolean;
  @Field(() => String, { nullable: true }) endCursor!: string | null;
}

@ArgsType()
export class ConnectionArgs {
  @Field(() => Int, { nullable: true }) first?: number;
  @Field(() => String, { nullable: true }) after?: string;
}

export interface Edge<T> {
  node: T;
  cursor: string;
}

export interface Connection<T> {
  edges: Edge<T>[];
  nodes: T[];
  pageInfo: PageInfo;
}

export function connectionOf<T>(item: Type<T>): Type<Connection<T>> {
  @ObjectType(`${item.name}Edge`)
  class ItemEdge implements Edge<T> {
    @Field(() => item) node!: T;
    @Field() cursor!: string;
  }
  @ObjectType(`${item.name}Connection`)
  class ItemConnection implements Connection<T> {
    @Field(() => [ItemEdge]) edges!: ItemEdge[];
    @Field(() => [item]) nodes!: T[];
    @Field(() => PageInfo) pageInfo!: PageInfo;
  }
  return ItemConnection;
}

export function pageQuery({ first, after }: ConnectionArgs): PageQuery {
  return PageQuery.parse({ limit: first ?? undefined, cursor: after ?? undefined });
}

/** `key` is the field that the list is ordered by. Without `objectOf`, the nodes are the views themselves. */
export function connection<Key extends string, V extends Record<Key, string | number>, T = V>(
  { items, nextCursor }: Page<V>,
  key: Key,
  objectOf: (view: V) => T = (view) => view as unknown as T,
): Connection<NoInfer<T>> {
  const edges = items.map((view) => ({ node: objectOf(view), cursor: encodeCursor(String(view[key])) }));
  return {
    edges,
    nodes: edges.map(({ node }) => node),
    pageInfo: { hasNextPage: nextCursor !== null, endCursor: edges.at(-1)?.cursor ?? null },
  };
}
