import { type Localizable } from '@drvs/contracts';

/** What a container needs for one GPU. All paths are absolute and normal. */
export interface Gpu {
  /** Such as `cdi:nvidia.com/gpu=0`. */
  readonly key: string;
  /** `isShared`: with the other devices of its kind. */
  readonly nodes: readonly { path: string; hostPath: string; isShared: boolean }[];
  readonly mounts: readonly { hostPath: string; containerPath: string }[];
  readonly links: readonly { path: string; target: string }[];
  readonly libraryFolders: readonly string[];
  /** Present if an image's newer CUDA libraries may replace the driver's. */
  readonly driverVersion?: string;
  /** `NAME=value`. */
  readonly environment: readonly string[];
}

export interface GpuFindings {
  readonly gpus: Gpu[];
  /** Why files or devices cannot be used. */
  readonly notes: Localizable[];
  /** Whether a device node is missing that NVIDIA's tools create. */
  readonly lacksNvidiaNodes?: true;
}
