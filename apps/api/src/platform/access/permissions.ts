import { DrvsError, msg, type Role } from '@drvs/contracts';
import type { Actor } from './actor.js';

/**
 * Who may do what, in one place; the database repeats the part about tenants (row-level security).
 * `read` of a role without a tenant is the whole cluster, of a role with one its own tenant.
 */
const PERMISSIONS = {
  'node:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'node:write': ['supra-admin'],
  'pool:read': ['supra-admin', 'auditor'],
  'tenant:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'tenant:write': ['supra-admin'],
  'quota:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'quota:request': ['supra-admin', 'tenant-admin'],
  'quota:decide': ['supra-admin'],
  'user:read': ['supra-admin', 'tenant-admin', 'auditor'],
  'user:write': ['supra-admin', 'tenant-admin'],
  'group:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'group:write': ['supra-admin', 'tenant-admin'],
  'course:read': ['supra-admin', 'tenant-admin', 'auditor'],
  'course:write': ['supra-admin', 'tenant-admin'],
  'token:read': ['supra-admin', 'tenant-admin', 'auditor'],
  'token:write': ['supra-admin', 'tenant-admin'],
  'drvm:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'drvm:write': ['supra-admin', 'tenant-admin'],
  'process:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'process:write': ['supra-admin', 'tenant-admin', 'member'],
  'file:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'file:write': ['supra-admin', 'tenant-admin', 'member'],
  'image:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'image:write': ['supra-admin', 'tenant-admin'],
  'template:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'template:write': ['supra-admin', 'tenant-admin'],
  'operation:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'operation:write': ['supra-admin', 'tenant-admin', 'member'],
  'plan:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'plan:write': ['supra-admin', 'tenant-admin', 'member'],
  'policy:read': ['supra-admin', 'auditor'],
  'policy:write': ['supra-admin'],
  'schedule:read': ['supra-admin', 'auditor'],
  'schedule:write': ['supra-admin'],
  'power:read': ['supra-admin', 'auditor'],
  'power:write': ['supra-admin'],
  'energy:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'event:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'setting:read': ['supra-admin', 'auditor'],
  'setting:write': ['supra-admin'],
  'webhook:read': ['supra-admin', 'tenant-admin', 'auditor'],
  'webhook:write': ['supra-admin', 'tenant-admin'],
  'alert:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'alert:write': ['supra-admin', 'tenant-admin'],
  'usage:read': ['supra-admin', 'tenant-admin', 'auditor'],
  'telemetry:read': ['supra-admin', 'tenant-admin', 'member', 'auditor'],
  'audit:archive': ['supra-admin'],
  'audit:read': ['supra-admin', 'tenant-admin', 'auditor'],
} as const satisfies Record<string, readonly Role[]>;

export type Permission = keyof typeof PERMISSIONS;

export function mayDo(actor: Actor, permission: Permission): boolean {
  const roles: readonly Role[] = PERMISSIONS[permission];
  // What a department's administrator may not do concerns the whole cluster, so its auditor may not either.
  return roles.includes(actor.role) && (seesWholeCluster(actor) || roles.includes('tenant-admin'));
}

/** @throws DrvsError NotAllowed. What belongs to another tenant is not judged here: it is not found. */
export function requirePermission(actor: Actor, permission: Permission): void {
  if (mayDo(actor, permission)) return;
  const scope = actor.role === 'auditor' && !seesWholeCluster(actor) ? msg` of a department` : '';
  throw new DrvsError('NotAllowed', msg`the role ${actor.role}${scope} does not include ${permission}`, {
    hint: msg`Ask ${actor.tenantId === null ? 'a supra-administrator' : 'the administrator of your department'}.`,
    details: { permission, role: actor.role },
  });
}

export function seesWholeCluster(actor: Actor): boolean {
  return actor.tenantId === null;
}

/** Roles that an actor may give to others, and to which tenant. @throws DrvsError NotAllowed or InvalidInput. */
export function requireGrantable(actor: Actor, role: Role, tenantId: string | null): void {
  if (role === 'supra-admin' && tenantId !== null) {
    throw new DrvsError('InvalidInput', 'a supra-admin belongs to no department', { field: 'tenant' });
  }
  if ((role === 'tenant-admin' || role === 'member') && tenantId === null) {
    throw new DrvsError('InvalidInput', msg`a ${role} belongs to a department`, {
      field: 'tenant',
      hint: 'Name the department.',
    });
  }
  if (actor.role === 'supra-admin') return;
  if (tenantId === null || tenantId !== actor.tenantId) {
    throw new DrvsError('NotAllowed', msg`the role ${actor.role} may grant roles in its own department only`);
  }
}
