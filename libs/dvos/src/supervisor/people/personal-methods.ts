/** Applies the rights of people to each request of the API, by the `rights` that its method declares. */

import { posix } from 'node:path';
import {
  Asker,
  ConsoleRow,
  capabilitiesOf,
  DrvsError,
  homeOf,
  MethodRights,
  msg,
  NOBODY_UID,
  PROJECTS_FOLDER,
  policyOf,
  RpcContext,
  SHARED_FOLDER,
  TASK_UID,
  UploadTarget,
  Viewer,
} from '@drvs/contracts';
import { askerOf } from '../../driver/methods.js';
import { PERMISSION_DENIED } from '../files/file-errors.js';
import type { HostFileStat } from '../files/file-operations.js';
import { Parts } from '../primary/parts.js';
import { Task } from '../primary/task.js';
import { PrimaryMethods } from '../primary/task-system.js';
import { TaskTable } from '../primary/task-table.js';
import { ownerNamer } from './file-owners.js';
import { workOfTask } from './rights.js';

interface AnyParams {
  pid?: number;
  console?: number;
  action?: string;
  path?: string;
  from?: string;
  recursive?: boolean;
  mode?: number;
  draftOf?: UploadTarget;
  target?: { kind?: string; pid?: number };
  isPublic?: boolean;
}
type Handler = (params: AnyParams, context: RpcContext) => unknown;
type Deps = Parts<'people' | 'table' | 'nodes' | 'files' | 'spec'>;
/** Without a uid, they have no account. */
interface Person {
  name: string;
  uid?: number;
  /** By the credential of this request. */
  manages: boolean;
}

export function personalMethods(deps: Deps, methods: PrimaryMethods): PrimaryMethods {
  const guarded = Object.entries(methods as unknown as Record<string, Handler>).map(([method, handler]) => {
    const serve: Handler = (params, context) => {
      const rule = policyOf(method).rights;
      const asker = askerOf(params);
      const { table, rights } = deps.people;
      if (asker) rights.note(deps.people.nameOf(asker), asker);
      if (asker?.isLimited) refuseInputToManager(deps.table, method, params);
      if (table === undefined || rule === 'api') return handler(params, context);
      if (asker) return serveFor(deps, asker, { method, rule, handler, params, context });
      if (rule === 'task' || (method === 'port.connect' && params.isPublic)) return handler(params, context);
      throw new DrvsError('NotAllowed', 'the DRVM has personal accounts, and the request names no person', {
        hint: 'Try again.',
      });
    };
    return [method, serve];
  });
  return Object.fromEntries(guarded);
}

/** A limited token could otherwise type commands into its owner's shell. */
function refuseInputToManager(table: TaskTable, method: string, { pid, console }: AnyParams): void {
  const isOfManager = ({ record }: Task): boolean => record.rights === 'manager';
  if (
    (method === 'process.input' && isOfManager(table.known(pid!))) ||
    (method === 'console.input' && consolesOf(table, console).some(isOfManager))
  )
    throw new DrvsError(
      'NotAllowed',
      'a limited token cannot send input to a task that a manager has started',
      {
        hint: 'Start a task or open a console with this token.',
      },
    );
}

interface Call {
  method: string;
  rule: MethodRights;
  handler: Handler;
  params: AnyParams;
  context: RpcContext;
}

async function serveFor(deps: Deps, asker: Asker, call: Call): Promise<unknown> {
  const { people, table, nodes } = deps;
  const { method, rule, handler, params, context } = call;
  // Only an account can be kept out of the owning department's folder.
  const needsAccount =
    (asker.access !== 'view' || asker.departmentId !== undefined) && (rule === 'account' || rule === 'file');
  const account = needsAccount ? await people.admit(asker, () => nodes.sendSettings()) : people.find(asker);
  const person: Person = {
    ...(account ?? { name: people.nameOf(asker) }),
    manages: asker.access === 'manage',
  };
  if (rule === 'file') return serveFile(deps, person, people.viewerOf(asker), call);
  const require = (task: Task): void =>
    people.rights.require(person, params.action ?? method, workOfTask(task.record));
  const pid = params.pid ?? params.target?.pid;
  if (pid !== undefined) require(table.known(pid));
  if (rule === 'console') for (const task of consolesOf(table, params.console)) require(task);
  const own = { user: person.name, uid: person.uid };
  const reply = await handler(
    { ...params, ...own, ...(params.target && { target: { ...params.target, ...own } }) },
    context,
  );
  if (method !== 'console.list' || asker.access === 'manage') return reply;
  return (reply as ConsoleRow[]).filter(
    ({ pid }) => person.uid !== undefined && table.find(pid)?.record.account?.uid === person.uid,
  );
}

const consolesOf = (table: TaskTable, number: number | undefined): Task[] =>
  table.withScreens().filter(({ record }) => record.console?.number === number);

/** Others see the name of an upload in the list of tasks. */
const asPrivate = ({ mode, draftOf, ...params }: AnyParams): AnyParams => ({
  ...params,
  mode: mode && mode & ~0o077,
  draftOf: draftOf && { ...draftOf, mode: draftOf.mode & ~0o077, modes: 'exact' },
});

/** Within the home of another person, a manager acts as that person. So no link there leads to more than its owner may open. */
async function serveFile(
  { people, files, spec }: Deps,
  person: Person,
  viewer: Viewer,
  { method, params, context }: Call,
): Promise<unknown> {
  const path = posix.resolve('/', params.path ?? params.from ?? '');
  const [, top, name] = path.split('/');
  const owner = top === 'home' && person.manages ? people.table!.named(name) : undefined;
  people.rights.require(person, method, { owner, subject: homeOf(owner) });
  const isUpload = posix.dirname(path) === capabilitiesOf('linux').uploadFolder;
  const uid = owner?.uid ?? person.uid ?? NOBODY_UID;
  const methods = files.methodsAs(uid, owner !== undefined && owner.uid !== person.uid) as unknown as Record<
    string,
    Handler
  >;
  try {
    const reply = await methods[method]!(isUpload ? asPrivate(params) : params, context);
    if (method !== 'file.list' && method !== 'file.stat') return reply;
    const withOwner = ownerNamer(people, spec().linux!, viewer, uid);
    return Array.isArray(reply) ? reply.map(withOwner) : withOwner(reply as HostFileStat);
  } catch (error) {
    const { code, texts, details } = DrvsError.from(error);
    const isRefusedRemoval =
      method === 'file.remove' &&
      !params.draftOf &&
      (details?.reason === PERMISSION_DENIED || (params.recursive && code === 'StateConflict'));
    // Nobody has the shared account, so only this can remove the write-protected folders of a conversion.
    if (
      isRefusedRemoval &&
      path.startsWith(`${SHARED_FOLDER}/`) &&
      person.manages &&
      !people.hasSiteAccounts
    ) {
      people.rights.require(person, method, { owner: { name: 'user', uid: TASK_UID }, subject: path });
      return files
        .methodsAs(undefined)
        ['file.remove']({ path: params.path!, recursive: params.recursive === true }, context);
    }
    if (details?.reason !== PERMISSION_DENIED) throw error;
    throw new DrvsError('NotAllowed', texts.message, {
      hint: path.startsWith(`${PROJECTS_FOLDER}/`)
        ? msg`A project’s folder is open only to its members, and a file there can be private to its owner.`
        : people.departmentOf(person.name)
          ? msg`Your folder is ${homeOf(person)}. ${SHARED_FOLDER} is only for the department that owns the DRVM.`
          : msg`Your folder is ${homeOf(person)}, and the group’s is ${SHARED_FOLDER}.`,
      details,
    });
  }
}
