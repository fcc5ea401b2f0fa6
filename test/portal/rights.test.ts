import { ROLES } from '@drvs/contracts';
import { expect, it } from '@jest/globals';
import { mayDo } from '../../apps/api/src/platform/access/permissions.js';
import {
  mayManageDrvms,
  mayRunPrograms,
  seesAudit,
  seesPower,
  seesUsage,
} from '../../apps/portal/src/session/session.js';

const viewers = [
  ...ROLES.map((role) => ({ role, tenant: role === 'supra-admin' ? null : 'quimica' })),
  { role: 'auditor', tenant: null },
];

it.each(viewers)('the portal offers $role of $tenant what the API permits', (viewer) => {
  const { role, tenant } = viewer;
  const offered = {
    'drvm:write': mayManageDrvms(role),
    'user:write': mayManageDrvms(role),
    'alert:write': mayManageDrvms(role),
    'webhook:write': mayManageDrvms(role),
    'image:write': mayManageDrvms(role),
    'quota:request': mayManageDrvms(role),
    'process:write': mayRunPrograms(role),
    'power:read': seesPower(viewer),
    'usage:read': seesUsage(role),
    'webhook:read': seesUsage(role),
    'audit:read': seesAudit(role),
  };
  const permitted = Object.keys(offered).map((name) => [name, mayDo({ role, tenantId: tenant }, name)]);
  expect(offered).toEqual(Object.fromEntries(permitted));
});
