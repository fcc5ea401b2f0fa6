/**
 * What REST returns and the CLI prints with --json. Each schema gives the TypeScript type, the OpenAPI schema and the
 * GraphQL type. Users' scripts rely on them: fields may be added, never renamed. Times are ISO 8601 in UTC.
 *
 * Only the API needs the schemas at run time. Other programs import the types, so their bundles leave these modules out.
 */
export * from './administration.js';
export * from './alerts.js';
export * from './allocations.js';
export * from './authority.js';
export * from './common.js';
export * from './courses.js';
export * from './diagnosis.js';
export * from './drain-preview.js';
export * from './drvms.js';
export * from './dvos-kinds.js';
export * from './energy.js';
export * from './enumerations.js';
export * from './environments.js';
export * from './events.js';
export * from './images.js';
export * from './interactive.js';
export * from './inventory.js';
export * from './job-queues.js';
export * from './lti.js';
export * from './mail.js';
export * from './nodes.js';
export * from './operations.js';
export * from './placement.js';
export * from './planner.js';
export * from './plans.js';
export * from './pools.js';
export * from './power.js';
export * from './queue-import.js';
export * from './roster.js';
export * from './runs.js';
export * from './sharing.js';
export * from './templates.js';
export * from './tenants.js';
export * from './text-files.js';
export * from './upgrade.js';
export * from './usage.js';
export * from './users.js';
export * from './what-if.js';
