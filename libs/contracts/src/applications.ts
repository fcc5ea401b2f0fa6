/** Web applications that run in a DRVM, and that the API proxies. */
import { z } from 'zod';
import { DESKTOP_SCRIPT, RSTUDIO_SCRIPT } from './application-scripts.js';

export interface Application {
  readonly title: string;
  readonly port: number;
  /** Of a DRVM in which it works well. With less, it may be killed for lack of memory. */
  readonly memoryMiB: number;
  /** It listens on localhost, which only the DRVM's users reach, so it needs no password. */
  readonly argv: readonly string[];
  /** Environment variables that name a folder of state, each with the parent of every person's own. People share /home. */
  readonly personalFolders?: Readonly<Record<string, string>>;
  /** The program that `argv` needs, if that is a script. */
  readonly program?: string;
  /** Where the program's own package installs it, outside the PATH. */
  readonly programFolder?: string;
  /** Of conda-forge, for an image that lacks the program. Without them, only an image can provide it. */
  readonly packages?: readonly string[];
  /** It is a Python program, which imports what the user has installed in `~/.local`. */
  readonly isPython?: boolean;
  /** The URLs that its page polls while nobody is there. */
  readonly polls?: RegExp;
  /** Those that it also writes to meanwhile. */
  readonly autosaves?: RegExp;
  /** The URLs of its own pages, which get a script that reports keys and clicks. */
  readonly pages?: RegExp;
  /** They carry messages while nobody is there. */
  readonly hasBusySockets?: boolean;
}

export const ApplicationName = z.enum(['jupyterlab', 'vscode', 'rstudio', 'desktop']);
export type ApplicationName = z.infer<typeof ApplicationName>;

/** The buttons on a DRVM's card, unless its template names others. They work with every image. */
export const DEFAULT_APPLICATIONS: readonly ApplicationName[] = ['jupyterlab', 'vscode'];

export const APPLICATIONS: Record<ApplicationName, Application> = {
  jupyterlab: {
    title: 'JupyterLab',
    port: 61_888,
    memoryMiB: 512,
    argv: [
      'jupyter-lab',
      '--no-browser',
      '--ip=127.0.0.1',
      '--port=61888',
      '--ServerApp.port_retries=0',
      '--ServerApp.token=',
      '--ServerApp.password=',
      '--ServerApp.allow_remote_access=True',
      '--ServerApp.trust_xheaders=True',
      // Its trash would be a hidden folder that JupyterLab cannot open, and that counts against the disk.
      '--FileContentsManager.delete_to_trash=False',
      // Without a trash, it would refuse to delete a folder that has files.
      '--FileContentsManager.always_delete_dir=True',
      '--LabApp.news_url=None',
      '--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate',
    ],
    personalFolders: {
      // A shared layout would open one person's notebooks in the other's browser.
      JUPYTERLAB_WORKSPACES_DIR: '/home/.jupyter/lab/people',
      // Its files are named after the server's pid, which is the same in every task.
      JUPYTER_RUNTIME_DIR: '/home/.local/share/jupyter/people',
    },
    packages: ['jupyterlab', 'pip'],
    isPython: true,
    // Any reading of its API, but for opening or saving a file, or a kernel's channel.
    polls: /^\/(api|lab\/api|lsp)\/(?!contents\/.*[?&](type=|content=0)|kernels\/[^/]+\/channels)/,
    pages: /^\/(lab|doc)(\/tree|\/workspaces|\/?(\?|$))/,
    autosaves: /^\/lab\/api\/workspaces\//,
  },
  vscode: {
    title: 'VS Code',
    port: 61_808,
    memoryMiB: 1_024,
    argv: [
      'code-server',
      '--auth=none',
      '--bind-addr=127.0.0.1:61808',
      // By default it is in a folder that VS Code watches, which each move would then change.
      '--session-socket=/tmp/code-server.sock',
      // code-server's own default. The build of conda-forge would use its installation, which is read-only.
      '--extensions-dir',
      '/home/.local/share/code-server/extensions',
      '--disable-telemetry',
      '--disable-update-check',
      '/home',
    ],
    packages: ['code-server'],
    polls: /[?&]reconnection=true/,
    pages: /^\/(\?|$)/,
    hasBusySockets: true,
  },
  rstudio: {
    title: 'RStudio',
    port: 61_787,
    memoryMiB: 1_024,
    argv: ['/bin/sh', '-c', RSTUDIO_SCRIPT, 'rstudio', '61787'],
    program: 'rserver',
    programFolder: '/usr/lib/rstudio-server/bin',
    autosaves: /^\/(events\/get_events|rpc\/(ping|set_client_state))\b/,
    pages: /^\/(\?|$)/,
  },
  desktop: {
    title: 'Desktop',
    port: 61_080,
    memoryMiB: 1_024,
    argv: ['/bin/sh', '-c', DESKTOP_SCRIPT, 'desktop', '61080'],
    program: 'Xtigervnc',
    polls: /^\/websockify\b/,
    pages: /^\/(vnc\.html)?(\?|$)/,
    hasBusySockets: true,
  },
};

/** In every task. It has a folder for each application that the storage pool has fetched. */
export const APPLICATIONS_FOLDER = '/.drvs/apps';

/** The built-in application of that name, if there is one. */
export const builtInApplication = (name: string): Application | undefined =>
  Object.hasOwn(APPLICATIONS, name) ? APPLICATIONS[name as ApplicationName] : undefined;

/** Names a built-in application or one of the site. It becomes part of a host name. */
export const ApplicationId = z
  .string()
  .regex(/^[a-z][a-z0-9]{0,19}$/, 'expected up to 20 small letters and digits, beginning with a letter');

export const DEFAULT_START_SECONDS = 300;

/** An application that the site's administrator has added. One named `rstudio` or `desktop` replaces the built-in one. */
export const SiteApplication = z.strictObject({
  name: ApplicationId.refine(
    (name) => !DEFAULT_APPLICATIONS.some((each) => each === name),
    'this name belongs to a built-in application',
  ),
  title: z.string().trim().min(1).max(60),
  /** For `/bin/sh`. It must stay in the foreground. */
  command: z
    .string()
    .trim()
    .min(1)
    .max(4_096)
    .regex(/^[^\0]*$/, 'a command cannot contain a NUL character'),
  port: z.int().min(1_024).max(65_535),
  /** How long it may take to listen. */
  startSeconds: z.int().min(1).max(3_600).optional(),
});
export type SiteApplication = z.infer<typeof SiteApplication>;

export const ApplicationJob = z
  .strictObject({
    cpus: z.int().min(1).max(65_536).describe('The default is 1'),
    memoryMiB: z.int32().min(16).describe("The default is the queue's, or what a built-in application needs"),
    gpus: z.int().min(0).max(64),
    minutes: z.int().min(1).max(525_600).describe("Its time limit. The default is the queue's"),
    partition: z.string().min(1).max(64).describe('The default is the first partition that accepts it'),
    project: z.string().min(1).max(100).describe("The project to charge. The default is the person's first"),
  })
  .partial()
  .describe('What an application asks of the job queue');
export type ApplicationJob = z.infer<typeof ApplicationJob>;
