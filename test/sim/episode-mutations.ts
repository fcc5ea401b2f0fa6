import {
  DEVICE_AFRESH,
  type DeviceRequest,
  type DevicesHandover,
  type Endpoint,
  EPISODE_CORES,
  type EpisodeCores,
  GateMode,
  type GroupsHandover,
  type LocksHandover,
  LockTable,
  type MigrationEffect,
  type MigrationEvent,
} from '@drvs/drvmm-core';
import type { ProtocolMutation } from './protocol-mutations.js';

const {
  DeviceBackEnd,
  DeviceRegistry,
  GroupService,
  LinkSession,
  LoadBoard,
  LockService,
  MigrationCoordinator,
  SendGate,
} = EPISODE_CORES;

const mutation = (name: string, cores: Partial<EpisodeCores>): ProtocolMutation => ({
  name,
  seed: 1,
  events: 1,
  cores,
});

const lockMutation = (name: string, Table: typeof LockTable): ProtocolMutation =>
  mutation(name, {
    LockService: class extends LockService {
      constructor(...[host, handover]: ConstructorParameters<typeof LockService>) {
        super(host, handover, Table);
      }
    },
  });

export const EPISODE_MUTATIONS: readonly ProtocolMutation[] = [
  mutation('a session drops what is sent between two connections', {
    LinkSession: class extends LinkSession {
      override sendIpc(frame: Uint8Array): boolean {
        return this.isConnected && super.sendIpc(frame);
      }
    },
  }),
  mutation('the limit of the rate charges for half of what is sent', {
    SendGate: class<User extends { flush(): void }> extends SendGate<User> {
      override sent(bytes: number): void {
        super.sent(bytes / 2);
      }
    },
  }),
  mutation('a cancelled migration is rolled back and commits all the same', {
    MigrationCoordinator: class extends MigrationCoordinator {
      override step(event: MigrationEvent, nowMs: number): MigrationEffect[] {
        const [first] = this.requests;
        if (event.kind !== 'cancel' || first === undefined) return super.step(event, nowMs);
        const { from, endpoint, pid } = first.request;
        return [{ kind: 'rollback', id: first.id, at: from, endpoint, pid }];
      }
    },
  }),
  mutation('the next primary does not learn of a write in progress', {
    DeviceRegistry: class extends DeviceRegistry {
      override handover(): DevicesHandover {
        const handover = super.handover();
        for (const device of handover.devices) device.writing = null;
        return handover;
      }
    },
  }),
  mutation('a back end forgets what it has read whenever it is opened', {
    DeviceBackEnd: class extends DeviceBackEnd {
      override request(asked: DeviceRequest, data: Uint8Array): void {
        super.request({ ...asked, flags: asked.flags | DEVICE_AFRESH }, data);
      }
    },
  }),
  mutation('a disk is said to have moved as soon as it is copied', {
    DeviceRegistry: class extends DeviceRegistry {
      override moveDevice(number: number, to: number) {
        const progress = super.moveDevice(number, to);
        if (typeof progress === 'number' || progress.sizeBytes === 0) return progress;
        return { ...progress, isDone: progress.copiedBytes === progress.sizeBytes };
      }
    },
  }),
  mutation('loads are passed on as if they were new', {
    LoadBoard: class extends LoadBoard {
      override take(maxBytes: number): Uint8Array {
        return super.take(maxBytes, 0);
      }
    },
  }),
  lockMutation(
    'fencing tokens are given twice',
    class extends LockTable {
      protected override tokenAfter(): number {
        return 1;
      }
    },
  ),
  lockMutation(
    'readers are let in beside a writer',
    class extends LockTable {
      protected override isAdmitted(...[gate, request]: Parameters<LockTable['isAdmitted']>): boolean {
        return request.mode === GateMode.Shared || super.isAdmitted(gate, request);
      }
    },
  ),
  lockMutation(
    'who comes last is served first',
    class extends LockTable {
      protected override nextInLine(queue: readonly unknown[]): number {
        return queue.length - 1;
      }
    },
  ),
  lockMutation(
    'a release ends the hold of another process',
    class extends LockTable {
      protected override isHoldOf(): boolean {
        return true;
      }
    },
  ),
  mutation('a process that has ended keeps its locks', {
    LockService: class extends LockService {
      override detach(endpoint: Endpoint): void {
        this.cancel(endpoint);
      }
    },
  }),
  mutation('the next primary takes a waiting call for a new one', {
    LockService: class extends LockService {
      override handover(): LocksHandover {
        const handover = super.handover();
        for (const client of handover.clients) client[3] &&= { ...client[3], type: 0 };
        return handover;
      }
    },
  }),
  mutation('fencing tokens start again when the DRVM does', {
    LockService: class extends LockService {
      constructor(...[host, handover]: ConstructorParameters<typeof LockService>) {
        super({ ...host, now: () => 0 }, handover);
      }
    },
  }),
  mutation('the next primary delivers events of a group again', {
    GroupService: class extends GroupService {
      override handover(): GroupsHandover {
        const handover = super.handover();
        for (const [, { members, start }] of handover)
          for (const [, member] of members) member.cursor = start;
        return handover;
      }
    },
  }),
  mutation('a joiner no longer waits for its state at the next primary', {
    GroupService: class extends GroupService {
      override handover(): GroupsHandover {
        const handover = super.handover();
        for (const [, { members }] of handover) for (const [, member] of members) member.wantsState = false;
        return handover;
      }
    },
  }),
];
