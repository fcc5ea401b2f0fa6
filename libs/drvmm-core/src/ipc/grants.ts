import { ANY, type Endpoint } from './endpoint.js';
import { EAGAIN, EBADSRCDST, EINVAL, EPERM, OK } from './errors.js';
import type { LocalProcess } from './local-process.js';
import { GRANT_READ, GRANT_WRITE, type GrantMemory } from './owner.js';
import type { ProcessTable } from './process-table.js';

const MAX_GRANTS_PER_PROCESS = 65_536;
const LAST_ID = 0x7fff_ffff;

/** A region of the granter's memory, which `to` may copy from or into. */
export interface Grant {
  readonly to: Endpoint;
  /** Bits GRANT_READ, GRANT_WRITE. */
  readonly access: number;
  readonly memory: GrantMemory;
}

/** The tables of who opens what to whom (MINIX: cpf_grant_direct, _revoke). */
export class Grants {
  constructor(private readonly table: ProcessTable) {}

  /**
   * Opens a region of `owner`'s memory to `to`, to read (GRANT_READ), to write (GRANT_WRITE), or both.
   * @returns the grant's id (> 0), or a negative status.
   */
  direct(owner: Endpoint, to: Endpoint, memory: GrantMemory, access: number): number {
    const granter = this.table.find(owner);
    if (granter === undefined) return EBADSRCDST;
    if (granter.grants.size >= MAX_GRANTS_PER_PROCESS) return EAGAIN;
    if ((access & ~(GRANT_READ | GRANT_WRITE)) !== 0 || access === 0) return EINVAL;
    const id = granter.nextGrant;
    granter.nextGrant = id >= LAST_ID ? 1 : id + 1;
    if (granter.grants.has(id)) return EAGAIN;
    granter.grants.set(id, { to, access, memory });
    return id;
  }

  revoke(owner: Endpoint, id: number): number {
    const granter = this.table.find(owner);
    if (granter === undefined) return EBADSRCDST;
    return granter.grants.delete(id) ? OK : EINVAL;
  }

  /** Whatever `owner` has granted: its memory is another's from now on (exec). */
  revokeAll(owner: Endpoint): void {
    this.table.find(owner)?.grants.clear();
  }
}

/** `length` bytes from `offset` of the grant `id`, or the status with which `by` is refused. */
export function grantedBytes(
  granter: LocalProcess,
  by: number,
  id: number,
  access: number,
  offset: number,
  length: number,
): Uint8Array | number {
  const grant = granter.grants.get(id);
  if (grant === undefined || (grant.to !== by && grant.to !== ANY) || (grant.access & access) === 0)
    return EPERM;
  const { memory } = grant;
  if (offset + length > memory.length) return EINVAL;
  const bytes = memory.bytes();
  const start = memory.offset + offset;
  return start + length > bytes.length ? EINVAL : bytes.subarray(start, start + length);
}
