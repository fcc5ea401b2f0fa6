/** Who manages the DRVM, and who may act on whose work. */

import { Asker, DrvsError, hasTag, Localizable, msg, TaskAccount } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { askerOf } from '../../driver/methods.js';
import { TermOptions } from '../primary/term.js';
import type { TaskRecord } from '../state/task-record.js';

/** The API says with each call whether a person manages the DRVM. That holds this long for the commands in their tasks. */
const MANAGES_FOR_MS = 60_000;
/** One entry of the audit stands for the same action on the same subject within this time. */
const AUDITED_FOR_MS = 60_000;
const MAX_REMEMBERED_ENTRIES = 1_000;

/** A task, a job or a file. */
export interface Work {
  /** Absent where the people share an account, and for what was started before they had their own. */
  readonly owner: TaskAccount | undefined;
  readonly subject: Localizable;
}

export class Rights {
  /** By name. */
  readonly #managers = new Map<string, Deadline>();
  /** By name: those whose files, such as `.bashrc`, a limited token may have written. */
  readonly #exposed = new Set<string>();
  /** By name: those of whom a request has told this primary whether they are among `#exposed`. */
  readonly #noted = new Set<string>();
  readonly #audited = new Map<string, Deadline>();
  /** By name: the managers who are supra-administrators. */
  readonly #clusterWide = new Set<string>();

  constructor(
    private readonly deps: Pick<TermOptions, 'emit' | 'peers' | 'spec'>,
    private readonly departmentOf: (name: string) => string | undefined,
  ) {}

  note(name: string, { access, isLimited, isAccountExposed, isClusterWide }: Asker): void {
    if (isClusterWide) this.#clusterWide.add(name);
    else this.#clusterWide.delete(name);
    // A connection that was opened before the token's first use does not bring the API's mark.
    if (isAccountExposed || (isLimited && access === 'use')) this.#exposed.add(name);
    if (!isLimited) this.#noted.add(name);
    if (access === 'manage') this.#managers.set(name, new Deadline(MANAGES_FOR_MS));
    else if (!isLimited) this.#managers.delete(name);
  }

  /** Whether the person was a manager at a recent request. It grants nothing, since they may have tokens with less access. */
  isManager(name: string): boolean {
    return this.#managers.get(name)?.hasPassed === false;
  }

  /** Whether the person was a supra-administrator at their last request. */
  isClusterWide(name: string): boolean {
    return this.#clusterWide.has(name);
  }

  /** Whether the commands of a task have a manager's rights. */
  managesIn(record: TaskRecord): boolean {
    return this.isTrusted(record) && this.isManager(record.user ?? '');
  }

  /** Whether the commands of a task come from its person alone, and so have the rights that the person has over others' work. */
  isTrusted({ rights, user = '' }: TaskRecord): boolean {
    return rights === 'manager' && this.#noted.has(user) && !this.#exposed.has(user);
  }

  /**
   * A manager may act on the work of others, which is audited as `action`.
   * @param method whose rights apply. @throws DrvsError NotAllowed
   */
  require(
    by: { name: string; uid?: number; manages: boolean },
    action: string,
    { owner, subject }: Work,
    method = action,
  ): void {
    if (owner === undefined || owner.uid === by.uid) return;
    const isOfOtherDepartment = this.departmentOf(owner.name) !== this.departmentOf(by.name);
    if (!by.manages && isOfOtherDepartment)
      throw new DrvsError('NotAllowed', msg`${subject} belongs to another person`, {
        hint: 'Only its owner and the managers of the DRVM may do that.',
      });
    if (!by.manages)
      throw new DrvsError('NotAllowed', msg`${subject} belongs to ${owner.name}`, {
        hint: 'Only its owner and the managers of the DRVM may do that.',
      });
    if (this.deps.spec().linux?.accounts === 'site' && !hasTag(method, 'controlOnly'))
      throw new DrvsError('NotAllowed', msg`${subject} belongs to ${owner.name}`, {
        hint: "With the site's accounts, a manager can end or move the work of others, and cannot look into it.",
      });
    if (isOfOtherDepartment && !this.#clusterWide.has(by.name) && !hasTag(method, 'controlOnly'))
      throw new DrvsError('NotAllowed', msg`${subject} belongs to ${owner.name}`, {
        hint: 'A manager can end or move the work of another department, and cannot look into it.',
      });
    const data = { by: by.name, action, owner: owner.name, subject: String(subject) };
    const key = JSON.stringify(data);
    if (this.#audited.get(key)?.hasPassed === false) return;
    if (this.#audited.size >= MAX_REMEMBERED_ENTRIES) this.#audited.clear();
    this.#audited.set(key, new Deadline(AUDITED_FOR_MS));
    const { emit, peers } = this.deps;
    emit({ kind: 'account.overridden', pid: null, node: peers.nameOf(peers.self), text: action, data });
  }
}

export const workOfTask = ({ pid, account }: { pid: number; account?: TaskAccount }): Work => ({
  owner: account,
  subject: msg`task ${pid}`,
});

/** The rights of a task that a request starts. */
export function taskRightsOf(request: unknown): TaskRecord['rights'] {
  const asker = askerOf(request);
  if (asker?.isLimited) return 'limited';
  return asker?.access === 'manage' ? 'manager' : undefined;
}
