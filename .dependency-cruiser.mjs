import { readdirSync } from 'node:fs';

/** Imports go one way: apps -> libs/dvos -> libs/drvmm-core, libs/policy -> libs/contracts; libs/client and libs/input -> libs/contracts; apps never import each other. */
const mayImport = {
  'libs/contracts': [],
  'libs/input': ['contracts'],
  'libs/policy': ['contracts'],
  'libs/client': ['contracts'],
  'libs/drvmm-core': ['contracts'],
  'libs/dvos': ['contracts', 'drvmm-core', 'policy'],
  // A plug-in of libs/dvos. Two rules below limit what it imports, and what imports it.
  'libs/webassembly': ['contracts', 'drvmm-core', 'dvos'],
};
const libraries = ['contracts', 'input', 'policy', 'drvmm-core', 'dvos', 'webassembly', 'client'];

/** The folders of libs/dvos/src, from the top. Each other folder of source is a kind of DVOS. `linux` and `vm` share `supervisor`. */
const belowKinds = ['processes', 'driver', 'host'];
const kinds = readdirSync(new URL('libs/dvos/src', import.meta.url), { withFileTypes: true })
  .filter((entry) => entry.isDirectory() && !belowKinds.includes(entry.name))
  .map(({ name }) => name);
const dvosMayImport = {
  ...Object.fromEntries(kinds.map((kind) => [kind, belowKinds])),
  linux: ['supervisor', ...belowKinds],
  vm: ['supervisor', ...belowKinds],
  processes: ['driver'],
  driver: ['host'],
  host: [],
};
const belowMolAndBatch = ['storage', 'wasm', 'sockets', 'loader', 'abi'];
const webassemblyMayImport = {
  mol: belowMolAndBatch,
  batch: belowMolAndBatch,
  storage: ['sockets', 'abi'],
  wasm: ['sockets', 'loader', 'abi'],
  sockets: ['abi'],
  loader: [],
  abi: [],
};

/** @type {(library: string, folders: Record<string, string[]>) => object[]} */
const layerRules = (library, folders) =>
  Object.entries(folders).map(([from, allowed]) => ({
    name: `${library}-${from}-imports-only-what-is-below-it`,
    severity: 'error',
    from: { path: `^libs/${library}/src/${from}/`, pathNot: '\\.test\\.ts$' },
    to: { path: `^libs/${library}/src/`, pathNot: `^libs/${library}/src/(${[from, ...allowed].join('|')})/` },
  }));

/**
 * The layers of apps/api/src and the folders of each, from the top down. A folder imports only from those after it, so
 * there is no cycle between folders. Type-only imports count; tests may import anything.
 */
const apiLayers = {
  server: ['graphql', 'openapi', 'secret'],
  monitoring: [
    'telemetry',
    'alerts',
    'cluster-map',
    'diagnosis',
    'pools',
    'energy',
    'event-stream',
    'health',
    'metrics',
    'usage',
    'webhooks',
  ],
  orchestration: ['schedules', 'maintenance', 'failure', 'refresh', 'plans', 'power'],
  lti: [],
  courses: [],
  interactive: ['gateways', 'ports', 'applications', 'ssh', 'streams'],
  gateway: [],
  backups: ['expiry', 'api', 'steps', 'control-plane', 'repository'],
  jobs: ['import', 'services', 'queue', 'history', 'loans', 'reservations', 'projects'],
  environments: [],
  images: [],
  drvms: [
    'people',
    'consoles',
    'guests',
    'files',
    'leases',
    'sharing',
    'project-store',
    'processes',
    'templates',
    'agent-channel',
    'lifecycle',
    'configuration',
    'quarantine',
    'resize',
    'allocations',
    'slice-changes',
    'drain',
    'devices',
    'runs',
    'job-history',
    'placement',
    'conditions',
    'pool',
    'specs',
    'access',
    'repositories',
    'model',
  ],
  cluster: ['enrolment', 'power', 'agents', 'nodes', 'slices'],
  operations: [],
  identity: [
    'viewer',
    'departments',
    'single-sign-on',
    'first-start',
    'quota-requests',
    'links',
    'sessions',
    'totp',
    'groups',
    'tokens',
    'users',
    'auth',
    'tenants',
  ],
  platform: [
    'tls',
    'mail',
    'rate-limits',
    'retention',
    'settings',
    'audit',
    'api-processes',
    'graphql',
    'openapi',
    'events',
    'http',
    'background-jobs',
    'grants',
    'database',
    'access',
    'certificates',
    'config',
    'resources',
    'errors',
  ],
};
const API = '^apps/api/src/';
const apiFolders = Object.entries(apiLayers).flatMap(([layer, folders]) =>
  folders.length === 0 ? [`${layer}/`] : folders.map((folder) => `${layer}/${folder}/`),
);

export default {
  forbidden: [
    ...Object.entries(mayImport).map(([from, allowed]) => ({
      name: `${from}-imports-only-what-is-below-it`,
      severity: 'error',
      from: { path: `^${from}/src` },
      to: {
        path: `^(apps/|libs/(${libraries.filter((name) => !allowed.includes(name) && `libs/${name}` !== from).join('|')})/)`,
      },
    })),
    ...layerRules('dvos', dvosMayImport),
    ...layerRules('webassembly', webassemblyMayImport),
    {
      name: 'webassembly-is-frozen',
      comment: 'The agent registers its kinds. No other source imports it.',
      severity: 'error',
      from: {
        path: '^(apps|libs)/',
        pathNot: ['^libs/webassembly/', '^apps/node-agent/src/kinds\\.ts$'],
      },
      to: { path: '^libs/webassembly/' },
    },
    {
      name: 'webassembly-imports-only-driver-and-processes',
      severity: 'error',
      from: { path: '^libs/webassembly/src/' },
      to: { path: '^libs/dvos/', pathNot: '^libs/dvos/src/(driver|processes)/index\\.ts$' },
    },

    ...apiFolders.map((folder, position) => ({
      name: `api/${folder}imports-only-downward`,
      severity: 'error',
      from: { path: API + folder, pathNot: '\\.test\\.ts$' },
      to: { path: API, pathNot: apiFolders.slice(position).map((below) => API + below) },
    })),
    {
      name: 'api-folders-are-listed',
      comment: 'Add a new folder of the API to apiLayers. Only its module may be directly in a layer.',
      severity: 'error',
      from: {
        path: `${API}[^/]+/(?![^/]+\\.module\\.ts$)`,
        pathNot: apiFolders.map((folder) => API + folder),
      },
      to: {},
    },
    {
      name: 'apps-never-import-each-other',
      severity: 'error',
      from: { path: '^apps/([^/]+)/' },
      to: { path: '^apps/([^/]+)/', pathNot: '^apps/$1/' },
    },
    {
      name: 'through-the-door-only',
      comment: 'From outside, a library is imported by its name, never by a path inside it.',
      severity: 'error',
      from: { path: '^(apps|libs)/([^/]+)/' },
      to: {
        path: '^libs/([^/]+)/(src|dist)/',
        pathNot: [
          '^libs/$2/',
          '/(src|dist)/((async|driver|files|loader|localizable|graphql|host|membership|node|pipes|processes|project-tree|search|storage|tables)/)?index\\.(ts|js)$',
        ],
      },
    },
    {
      name: 'no-circles-in-the-agent-and-supervisors',
      comment: 'Here type-only imports count too.',
      severity: 'error',
      from: {
        path: [
          '^apps/node-agent/src/',
          '^libs/dvos/src/host/',
          '^libs/dvos/src/[^/]+/host/',
          '^libs/dvos/src/(linux|vm|supervisor)/',
        ],
      },
      to: { circular: true },
    },
    {
      name: 'containers-hold-no-host-half',
      comment: "Only a kind's driver.ts imports its host folder.",
      severity: 'error',
      from: { path: '^libs/dvos/src/', pathNot: '^libs/dvos/src/[^/]+/(host/|driver\\.ts$)|\\.test\\.ts$' },
      to: { path: '^libs/dvos/src/[^/]+/host/' },
    },
    {
      name: 'no-circles',
      severity: 'error',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(/dist/|/\\.next/|/gen/|libs/webassembly/src/guest/|libs/[^/]+/sdk/)' },
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      extensions: ['.ts', '.tsx', '.js', '.mjs', '.json'],
      conditionNames: ['import', 'node', 'default'],
    },
  },
};
