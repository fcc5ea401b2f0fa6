import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { buildSchema } from 'graphql';
import type { ApiDocument } from '../../platform/openapi/whole-document.js';

const read = (name: string) => readFileSync(new URL(`../../../${name}`, import.meta.url), 'utf8');
const routes = Object.values((JSON.parse(read('openapi.json')) as ApiDocument).paths).flatMap((methods) =>
  Object.values(methods).map(({ operationId }) => operationId),
);
const schema = buildSchema(read('schema.graphql'));
const fields = [schema.getQueryType(), schema.getMutationType(), schema.getSubscriptionType()].flatMap(
  (type) => Object.keys(type!.getFields()),
);

/** The root field of GraphQL for each REST operation. Some single objects are read from their list. */
const COUNTERPARTS = {
  alerts: {
    rules: 'alertRules',
    create: 'createAlertRule',
    change: 'changeAlertRule',
    remove: 'deleteAlertRule',
    list: 'alerts',
    silence: 'silenceAlert',
  },
  allocations: { list: 'drvms' },
  audit: { list: 'audit', archive: 'archiveAudit', verify: 'verifyAudit' },
  auth: { login: 'login', logout: 'logout', me: 'me', viewAs: 'viewAs', endViewAs: 'endViewAs' },
  backups: {
    list: 'backups',
    create: 'createBackup',
    prune: 'pruneBackups',
    showRepository: 'backupRepository',
    setRepository: 'setBackupRepository',
    scan: 'scanBackupRepository',
    show: 'backup',
    remove: 'deleteBackup',
    restore: 'restoreBackup',
    verify: 'verifyBackup',
  },
  candidates: {
    list: 'allocationCandidates',
    show: 'allocationCandidate',
    explain: 'explainAllocation',
    waiting: 'queue',
    waits: 'queue',
    cancel: 'cancelQueued',
  },
  consoles: { list: 'consoles', open: 'openConsole', close: 'closeConsole', ticket: 'consoleTicket' },
  devices: {
    list: 'devices',
    change: 'setDevice',
    attach: 'attachDevice',
    detach: 'detachDevice',
    move: 'moveDevice',
    topology: 'topology',
  },
  drains: { drain: 'drainNode', restore: 'restoreNode', retire: 'retireNode' },
  drvmContainers: { showLimits: 'drvmLimits', changeLimits: 'setDrvmLimits', rotateKeys: 'rotateDrvmKeys' },
  drvmNetwork: { show: 'drvmNetwork', change: 'setDrvmNetwork' },
  drvmRules: { show: 'drvmRules', change: 'setDrvmRules' },
  drvms: {
    list: 'drvms',
    create: 'createDrvm',
    createMany: 'createDrvms',
    show: 'drvm',
    remove: 'deleteDrvm',
    start: 'startDrvm',
    stop: 'stopDrvm',
  },
  dvosKinds: { list: 'dvosKinds' },
  energy: { report: 'energy', recommendations: 'energyRecommendations' },
  eventStream: { list: 'events' },
  failures: {
    list: 'failures',
    shown: 'failureMode',
    set: 'setFailureMode',
    show: 'nodeFailure',
    fence: 'fenceNode',
    release: 'releaseNode',
  },
  files: { look: 'file', remove: 'removeFile', makeDirectory: 'makeDirectory', rename: 'renameFile' },
  groups: {
    list: 'groups',
    create: 'createGroup',
    show: 'group',
    change: 'changeGroup',
    remove: 'deleteGroup',
  },
  images: { list: 'images', show: 'image', pull: 'pullImage', build: 'buildImage', remove: 'deleteImage' },
  inventory: {
    accept: 'acceptNode',
    check: 'checkNode',
    cordon: 'cordonNode',
    show: 'nodeInventory',
    set: 'setNodeInventory',
    rules: 'nodeRules',
    taints: 'setNodeTaints',
    traits: 'setNodeTraits',
    uncordon: 'uncordonNode',
  },
  leases: { show: 'lease', set: 'setLease', remove: 'removeLease', extend: 'extendLease' },
  links: {
    create: 'createAccountLink',
    requestReset: 'requestPasswordReset',
    inspect: 'accountLink',
    use: 'useAccountLink',
  },
  loans: { list: 'loans' },
  maintenance: { begin: 'maintainNodes', proceed: 'continueOperation' },
  mending: { mend: 'mendDrvmRules' },
  nodes: {
    list: 'nodes',
    enrol: 'createEnrolmentToken',
    show: 'node',
    change: 'setNodeLabels',
    remove: 'removeNode',
    seen: 'nodeNeighbours',
  },
  operations: {
    list: 'operations',
    show: 'operation',
    cancel: 'cancelOperation',
    readLogs: 'operationLog',
    retry: 'retryOperation',
    wait: 'operation',
  },
  plannerSettings: { show: 'plannerSettings', change: 'changePlanner' },
  plans: { make: 'makePlan', list: 'plans', show: 'plan', apply: 'applyPlan', undo: 'undoPlan' },
  power: {
    show: 'nodePower',
    set: 'setNodePower',
    switch: 'switchNodePower',
    test: 'testNodePower',
    list: 'power',
  },
  processes: {
    list: 'processes',
    start: 'runProgram',
    previewMigration: 'migrationPreview',
    show: 'processes',
    kill: 'killProcess',
    migrate: 'migrateProcess',
    output: 'output',
    wait: 'output',
  },
  quarantine: { list: 'quarantine', adopt: 'adoptQuarantined', purge: 'purgeQuarantined' },
  quotaRequests: {
    list: 'quotaRequests',
    ask: 'requestQuota',
    show: 'quotaRequests',
    approve: 'approveQuotaRequest',
    refuse: 'refuseQuotaRequest',
    withdraw: 'withdrawQuotaRequest',
  },
  resize: { resize: 'resizeDrvm' },
  schedules: {
    list: 'schedules',
    create: 'createSchedule',
    show: 'schedules',
    change: 'changeSchedule',
    remove: 'deleteSchedule',
    run: 'runSchedule',
  },
  sessions: { list: 'sessions', end: 'endSession', endOthers: 'endSessions' },
  selfService: { home: 'home', show: 'selfService', enable: 'setSelfService', disable: 'setSelfService' },
  settings: { list: 'settings', set: 'setSetting', unset: 'unsetSetting' },
  sharing: { show: 'sharing', setOwner: 'setDrvmOwner', share: 'shareDrvm', unshare: 'unshareDrvm' },
  snapshots: {
    list: 'snapshots',
    create: 'createSnapshot',
    remove: 'deleteSnapshot',
    restore: 'restoreSnapshot',
  },
  telemetry: { history: 'telemetryHistory' },
  templates: {
    list: 'templates',
    create: 'createTemplate',
    show: 'templates',
    change: 'changeTemplate',
    remove: 'deleteTemplate',
    use: 'createDrvmFromTemplate',
    import: 'importDrvms',
  },
  tenants: {
    list: 'tenants',
    create: 'createTenant',
    show: 'tenants',
    change: 'setTenant',
    remove: 'removeTenant',
  },
  tokens: { list: 'tokens', create: 'createToken', revoke: 'revokeToken' },
  totp: {
    setUp: 'setUpTotp',
    enable: 'enableTotp',
    renew: 'renewRecoveryCodes',
    disable: 'disableTotp',
    reset: 'resetTotp',
  },
  usage: { usage: 'usage', metrics: 'usage' },
  users: {
    list: 'users',
    create: 'createUser',
    import: 'importUsers',
    show: 'user',
    change: 'changeUser',
    remove: 'removeUser',
  },
  webhooks: {
    list: 'webhooks',
    create: 'createWebhook',
    show: 'webhook',
    change: 'changeWebhook',
    remove: 'deleteWebhook',
    deliveries: 'webhookDeliveries',
    redeliver: 'redeliverWebhook',
    test: 'testWebhook',
  },
  whatIf: { ask: 'whatIf' },
};
const counterparts = new Map(
  Object.entries(COUNTERPARTS).flatMap(([controller, methods]) =>
    Object.entries(methods).map(([method, field]) => [`${controller}.${method}`, field] as const),
  ),
);

test('GraphQL lacks only byte streams, the route of agents, browser redirects and the description of REST', () => {
  expect(routes.filter((route) => !counterparts.has(route)).sort()).toEqual([
    'attachment.acknowledge',
    'attachment.input',
    'enrolment.enrol',
    'fileTree.read',
    'fileTree.write',
    'files.read',
    'files.write',
    'images.import',
    'openapi.show',
    'singleSignOn.begin',
    'singleSignOn.finish',
  ]);
});

test('each pair names a route and a field that exist', () => {
  expect(
    [...counterparts].filter(([route, field]) => !routes.includes(route) || !fields.includes(field)),
  ).toEqual([]);
});
