import { graphql } from './document';

export const JobsQuery = graphql(`
  query Jobs($drvm: ID!, $first: Int!, $filter: JobFilter) {
    jobs(drvm: $drvm, first: $first, filter: $filter) {
      nodes {
        id
        number
        name
        user
        comment
        state
        reason
        detail
        notices
        expectedStartAt
        startedAt
        endedAt
        elapsedSeconds
        timeLimitSeconds
        cpus
        memoryMiB
        usedCpuSeconds
        peakMemoryMiB
        nodes
        restarts
        exitCode
        signal
        stdout
        stderr
      }
      pageInfo {
        hasNextPage
      }
    }
    jobUsage(drvm: $drvm) {
      month
      user
      runs
      cpuHours
      usedCpuHours
      memoryGiBHours
      gpuHours
    }
  }
`);

export const JobOutputQuery = graphql(`
  query JobOutput($drvm: ID!, $job: ID!, $stream: String) {
    jobOutput(drvm: $drvm, job: $job, stream: $stream) {
      text
    }
  }
`);

export const SubmitJobMutation = graphql(`
  mutation SubmitJob($drvm: ID!, $input: SubmitJobInput!) {
    submitJob(drvm: $drvm, input: $input) {
      number
    }
  }
`);

export const ControlJobMutation = graphql(`
  mutation ControlJob($drvm: ID!, $job: ID!, $action: String!) {
    controlJob(drvm: $drvm, job: $job, action: $action) {
      number
    }
  }
`);

export const JobQueuesQuery = graphql(`
  query JobQueues($after: String) {
    jobQueues(first: 25, after: $after) {
      nodes {
        drvm
        drvmId
        tenant
        active
        error {
          code
          message
        }
        jobs {
          id
          number
          name
          user
          state
          reason
          elapsedSeconds
          cpus
          nodes
        }
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);
