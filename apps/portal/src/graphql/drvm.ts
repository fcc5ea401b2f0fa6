import { graphql } from './document';

export const DrvmsQuery = graphql(`
  query Drvms($after: String) {
    drvms(first: 500, after: $after) {
      pageInfo {
        hasNextPage
        endCursor
      }
      nodes {
        id
        name
        tenant
        owner
        dvos
        state
        suspended
        detail
        detailText
        slices {
          id
          node
          cpu
          memoryMiB
          diskGiB
          state
          usedCpu
          usedMemoryMiB
          processes
        }
      }
    }
  }
`);

export const DvosKindsQuery = graphql(`
  query DvosKinds {
    dvosKinds {
      name
      consoles
      migration
      replicas
      snapshots
      runHistory
      slurmJobs
      logins
      guests
      suspension
      nativePrograms
      pooledFiles
      filesRoot
    }
  }
`);

export const DrvmQuery = graphql(`
  query DrvmDetail($id: ID, $name: String) {
    drvm(id: $id, name: $name) {
      id
      name
      tenant
      owner
      onDemand
      replicate
      dvos
      environment
      accounts
      state
      suspended
      detail
      detailText
      generation
      replicas
      usableDiskGiB
      guests
      shutdownSeconds
      image
      firmware
      diskBus
      networkCard
      osType
      protection {
        reason
        detail
        detailText
      }
      slices {
        id
        node
        isHome
        isInStep
        cpu
        ceilingCpu
        heldCpu
        memoryMiB
        diskGiB
        state
        usedCpu
        usedMemoryMiB
        processes
      }
      operations(first: 20) {
        id
        kind
        createdAt
      }
    }
  }
`);

graphql(`
  fragment ProcessFields on Process {
    pid
    node
    state
    cpuMs
    memoryBytes
    command
    account
    pinned
    pinnedText
    checkpoints {
      lastAt
      failure
      failureText
      held
      heldText
    }
  }
`);

export const ProcessesSubscription = graphql(`
  subscription Processes($drvm: ID!, $words: String, $order: String, $after: Int, $first: Int, $pid: Int) {
    processPage(drvm: $drvm, words: $words, order: $order, after: $after, first: $first, pid: $pid) {
      all
      found
      processes {
        ...ProcessFields
      }
      chosen {
        ...ProcessFields
      }
    }
  }
`);

export const EndedProcessesQuery = graphql(`
  query EndedProcesses($drvm: ID!) {
    endedProcesses(drvm: $drvm) {
      pid
      command
      account
    }
  }
`);

export const OutputSubscription = graphql(`
  subscription Output($drvm: ID!, $pid: Int!, $offset: Float) {
    output(drvm: $drvm, pid: $pid, offset: $offset) {
      offset
      nextOffset
      text
      exitCode
      signal
    }
  }
`);

export const PlanDrvmMutation = graphql(`
  mutation PlanDrvm($input: CreateDrvmInput!) {
    planDrvm(input: $input) {
      id
      largestJob {
        cpus
        memoryMiB
      }
      usableDiskGiB
      localMemoryMiB
      remoteMemoryMiB
      steps {
        action
        node
        cpu
        memoryMiB
        diskGiB
        reason
        why {
          code
        }
      }
    }
  }
`);

export const CreateDrvmMutation = graphql(`
  mutation CreateDrvm($input: CreateDrvmInput!) {
    createDrvm(input: $input) {
      drvm {
        id
        name
      }
      operation {
        id
      }
    }
  }
`);

export const StartDrvmMutation = graphql(`
  mutation StartDrvm($id: ID!, $discardPrograms: Boolean) {
    startDrvm(id: $id, discardPrograms: $discardPrograms) {
      id
    }
  }
`);

export const ResumeDrvmMutation = graphql(`
  mutation ResumeDrvm($id: ID!, $without: [Int!]) {
    resumeDrvm(id: $id, without: $without) {
      id
    }
  }
`);

export const StopDrvmMutation = graphql(`
  mutation StopDrvm($id: ID!, $force: Boolean) {
    stopDrvm(id: $id, force: $force) {
      id
    }
  }
`);

export const SuspendDrvmMutation = graphql(`
  mutation SuspendDrvm($id: ID!) {
    suspendDrvm(id: $id) {
      id
    }
  }
`);

export const DeleteDrvmMutation = graphql(`
  mutation DeleteDrvm($id: ID!) {
    deleteDrvm(id: $id) {
      id
    }
  }
`);

export const RunProgramMutation = graphql(`
  mutation RunProgram($drvm: ID!, $input: RunProgramInput!) {
    runProgram(drvm: $drvm, input: $input) {
      pid
    }
  }
`);

export const KillProcessMutation = graphql(`
  mutation KillProcess($drvm: ID!, $pid: Int!, $signal: String) {
    killProcess(drvm: $drvm, pid: $pid, signal: $signal)
  }
`);

export const MigrationPreviewQuery = graphql(`
  query MigrationPreview($drvm: ID!, $pids: [Int!]!, $to: String!) {
    migrationPreview(drvm: $drvm, pids: $pids, to: $to) {
      bytes
      pauseMs
      preCopied
      checks {
        code
        pid
        isStop
        text
      }
    }
  }
`);

export const MigrateProcessMutation = graphql(`
  mutation MigrateProcess($drvm: ID!, $pid: Int!, $to: String!) {
    migrateProcess(drvm: $drvm, pid: $pid, to: $to) {
      id
    }
  }
`);

export const DrvmStateQuery = graphql(`
  query DrvmState($id: ID, $name: String) {
    drvm(id: $id, name: $name) {
      id
      state
      suspended
      detail
      detailText
      generation
    }
  }
`);

export const QueueQuery = graphql(`
  query WaitingDrvms {
    queue {
      id
      name
      tenant
      position
      reason
      reasonText
      requestedBy
    }
  }
`);

export const QueueDrvmMutation = graphql(`
  mutation QueueDrvm($input: CreateDrvmInput!) {
    queueDrvm(input: $input) {
      id
    }
  }
`);

export const CancelQueuedMutation = graphql(`
  mutation CancelQueued($id: ID!) {
    cancelQueued(id: $id) {
      id
    }
  }
`);
