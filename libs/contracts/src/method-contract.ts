/** What a method declares about itself. docs/internals/developing.md shows how to add one. */
import type { z } from 'zod';
import type { DvosFeature } from './dvos.js';

/** What the primary of a DRVM with personal accounts checks, after the API has checked the access to the DRVM. */
export type MethodRights =
  /** Nothing: the API alone decides. */
  | 'api'
  /** The caller owns the task `pid`, manages the DRVM, or is the control plane. */
  | 'task'
  /** The caller owns the console or manages the DRVM. */
  | 'console'
  /** The method runs as the caller: the parameter `user` is set to their name. */
  | 'person'
  /** As `person`, and the caller's account is created on first use. */
  | 'account'
  /** The method runs with the caller's uid, so file permissions decide. */
  | 'file';

/** Whether a call whose response was lost may be sent again. */
type MethodRetry =
  | 'safe'
  /** It could take effect twice, or depends on the state of the container that served it. */
  | 'unsafe'
  /** Safe if the call has a `requestKey`. */
  | 'with-key'
  /** Safe, and the next attempt continues at the `offset` after the last chunk. */
  | 'resume';

type MethodRoute =
  /** Through the agent to one container, which serves it itself. */
  | 'container'
  /** Through the agent to any container, which forwards it to the DRVM's primary. */
  | 'primary'
  /** As `primary`, and also served on a direct link. */
  | 'link'
  /** As `link`. A transfer calls it once per block, so the API opens a direct link for it. */
  | 'blocks';

export interface MethodPolicy {
  readonly rights: MethodRights;
  readonly retry: MethodRetry;
  readonly route: MethodRoute;
  /** The capability that a kind of DVOS needs for the method. */
  readonly feature?: DvosFeature;
}

export type MethodTag =
  /** Shows that a person is using the DRVM, which is then not idle. */
  | 'activity'
  /** Agent method that carries bulk data, and is also served on the agent's direct link. */
  | 'bulk'
  /** Agent method that changes a DRVM's container. The API refuses it for a quarantined copy. */
  | 'changesContainer'
  /** Changes the power state or the disk of a `vm` guest, and is refused while that is suspended. */
  | 'changesGuest'
  /** Reveals none of a person's files, so a manager may use it on the work of a site account. */
  | 'controlOnly'
  /** Waits until a `vm` guest has booted, as the file methods do. */
  | 'entersGuest'
  /** A gateway may call it for a session. */
  | 'gateway'
  /** Changes no file and needs no program, so it is served while the programs are suspended. */
  | 'keepsFiles'
  /** Returns an empty list, not an error, when a suspended DRVM is started only for its files. */
  | 'listsTasks'
  /** The response has a body. */
  | 'returnsBody'
  /** Logged at the debug level: it changes nothing, or is called for each keystroke or block. */
  | 'routine'
  /** The request's body is written to files, and needs disk space. */
  | 'storesBody'
  /** May wait indefinitely, so a move of the primary does not wait for it. */
  | 'waits'
  /** Served while the container stops, which takes minutes for some guests. */
  | 'whileStopping';

export interface MethodContract {
  readonly params: z.ZodType;
  readonly result: z.ZodType;
  readonly tags?: readonly MethodTag[];
}

export type ContainerContracts = Record<string, MethodContract & { readonly policy: MethodPolicy }>;
