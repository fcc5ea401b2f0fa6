/** Reads what methods declare. Names may come from the network: an unknown method has no policy and no tag. */
import { type AgentMethod, AgentMethods } from './agent-channel.js';
import { type ContainerMethod, ContainerMethods } from './container-control.js';
import { unknownMethod } from './error-reasons.js';
import { msg } from './localizable/index.js';
import type { MethodContract, MethodPolicy, MethodTag } from './method-contract.js';

type Contracts = typeof ContainerMethods;
type TagOf<Contract> = Contract extends { tags: readonly (infer Tag)[] } ? Tag : never;
type MethodTagged<Tag> = {
  [M in ContainerMethod]: Tag extends TagOf<Contracts[M]> ? M : never;
}[ContainerMethod];
/** The container methods whose policy matches. */
export type MethodWith<Policy extends Partial<MethodPolicy>> = {
  [M in ContainerMethod]: Contracts[M]['policy'] extends Policy ? M : never;
}[ContainerMethod];

const NAMES = (Object.keys(ContainerMethods) as ContainerMethod[]).sort();
const CONTRACTS = new Map<string, MethodContract>(Object.entries({ ...AgentMethods, ...ContainerMethods }));

export const isContainerMethod = (name: string): name is ContainerMethod =>
  Object.hasOwn(ContainerMethods, name);

/** @throws DrvsError NotFound */
export function policyOf(method: string): MethodPolicy {
  if (isContainerMethod(method)) return ContainerMethods[method].policy;
  throw unknownMethod(msg`a container has no method ${method}`);
}

export const hasTag = (method: string, tag: MethodTag): boolean =>
  CONTRACTS.get(method)?.tags?.includes(tag) ?? false;

export const methodsWhere = (matches: (policy: MethodPolicy) => boolean): ContainerMethod[] =>
  NAMES.filter((method) => matches(policyOf(method)));

export const methodsTagged = <Tag extends MethodTag>(tag: Tag): MethodTagged<Tag>[] =>
  NAMES.filter((method) => hasTag(method, tag)) as MethodTagged<Tag>[];

/** Whether this call may be sent again although it may have been served. */
export function isRepeatable(method: ContainerMethod, params: unknown): boolean {
  const { retry } = policyOf(method);
  return retry === 'with-key'
    ? (params as { requestKey?: string }).requestKey !== undefined
    : retry !== 'unsafe';
}

/** A container serves no other method on a direct link. */
export const LINK_METHODS = methodsWhere(({ route }) => route === 'link' || route === 'blocks');

/** An agent serves no other method on its direct link. */
export const AGENT_LINK_METHODS = (Object.keys(AgentMethods) as AgentMethod[]).filter((method) =>
  hasTag(method, 'bulk'),
);

/** What both ends log of a call to an agent. The other parameters may hold secrets. */
export function describeCall(
  called: string,
  params: unknown,
  requestId: string | undefined,
): { level: 'debug' | 'info'; method: string; drvmId: unknown } {
  const { drvmId, method: inner } = (params ?? {}) as { drvmId?: unknown; method?: unknown };
  const method = called === 'container.call' ? String(inner) : called;
  return { level: requestId === undefined || hasTag(method, 'routine') ? 'debug' : 'info', method, drvmId };
}
