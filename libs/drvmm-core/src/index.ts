export { crc32c } from './codec/crc32c.js';
export { ConsensusNode, NotLeader } from './consensus/consensus-node.js';
export { DurableLog, type StorageOperation } from './consensus/durable-log.js';
export type { LogEntry, ReplicaId } from './consensus/log-entry.js';
export { RecordReader } from './consensus/log-record.js';
export { Raft, type RaftOptions } from './consensus/raft.js';
export type { RaftMessage } from './consensus/raft-message.js';
export { Replica, type ReplicaEffect, type ReplicaEvent } from './consensus/replica.js';
export { GroupEventKind } from './coordination/group-log.js';
export {
  GROUP_WINDOW_BYTES,
  type GroupCall,
  GroupService,
  GroupsHandover,
  MAX_GROUP_EVENT_BYTES,
  MAX_GROUPS_PER_PROCESS,
  MAX_MEMBERS_PER_GROUP,
} from './coordination/group-service.js';
export {
  type LockCall,
  LockService,
  LocksHandover,
  MAX_HOLDS,
  MAX_HOLDS_PER_PROCESS,
} from './coordination/lock-service.js';
export { GateMode, LockTable } from './coordination/lock-table.js';
export type { BlockDevice } from './devices/block-device.js';
export { DeviceBackEnd } from './devices/device-back-end.js';
export {
  DEV_ANNOUNCE,
  DEV_FLUSH,
  DEV_READ,
  DEV_REPLY,
  DEV_WRITE,
  DEVICE_AFRESH,
  DEVICE_DURABLE,
  type DeviceReply,
  type DeviceRequest,
  putReply,
  putRequest,
  readReply,
  readRequest,
} from './devices/device-protocol.js';
export {
  DeviceAnnouncement,
  type DeviceContacts,
  type DeviceMoveProgress,
  DeviceRegistry,
  DevicesHandover,
  FIRST_ATTACHED_DEVICE,
} from './devices/device-registry.js';
export { DiskBackEnd } from './devices/disk-back-end.js';
export type { DiskRequest } from './devices/disk-transfers.js';
export * from './ipc/endpoint.js';
export * from './ipc/errors.js';
export { IpcKernel } from './ipc/kernel.js';
export * from './ipc/message.js';
export * from './ipc/owner.js';
export * from './ipc/privileges.js';
export { restoredState, type SavedCalls, savedCallsOf } from './ipc/restored-state.js';
export { statusName } from './ipc/status-name.js';
export type { MemberUpdate } from './membership/membership-frame.js';
export { type Member, Swim } from './membership/swim.js';
export { CompressionChoice } from './migration/compression-choice.js';
export * from './migration/coordinator.js';
export {
  Failover,
  type FailoverEffect,
} from './replication/failover.js';
export {
  isSameMember,
  type Member as ReplicaSetMember,
  ReplicaSetCommand,
  type ReplicaSetConfig,
  ReplicaSetMachine,
  readReplicaSetConfig,
} from './replication/replica-set-config.js';
export { DecayingAverage } from './sensing/decaying-average.js';
export { EPISODE_CORES, type EpisodeCores } from './simulation/episode.js';
export { FAULT_KINDS, type FaultKind } from './simulation/faults.js';
export type { GroupParts } from './simulation/group-simulation.js';
export type { CreateKernel } from './simulation/ipc-world.js';
export type { CreateSwim } from './simulation/membership-simulation.js';
export {
  MAX_SIMULATED_NODES,
  NODES_PER_GROUP,
  type ProtocolSimulationReport,
  simulateProtocols,
} from './simulation/protocol-simulation.js';
export { World } from './simulation/world.js';
export { type GateUser, SendGate } from './transport/send-gate.js';
export { createTransport } from './transport/tls-transport.js';
export { TokenBucket } from './transport/token-bucket.js';
export type { Transport } from './transport/transport.js';
