import { graphql } from './document';

export const JobsQuery = graphql(`
  query Jobs($drvm: ID!, $first: Int!, $after: String, $filter: JobFilter, $hasUsage: Boolean! = true) {
    jobs(drvm: $drvm, first: $first, after: $after, filter: $filter) {
      nodes {
        id
        number
        name
        user
        partition
        state
        reason
        expectedStartAt
        startedAt
        elapsedSeconds
        timeLimitSeconds
        cpus
        memoryMiB
        usedCpuSeconds
        peakMemoryMiB
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
    jobUsage(drvm: $drvm) @include(if: $hasUsage) {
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

export const JobLoansQuery = graphql(`
  query JobLoans($drvm: ID!) {
    jobLoans(drvm: $drvm) {
      month
      side
      cpuHours
      memoryGiBHours
      currentMiB
    }
  }
`);

export const JobQuery = graphql(`
  query JobDetail($drvm: ID!, $job: ID!) {
    job(drvm: $drvm, job: $job) {
      id
      name
      user
      comment
      partition
      qos
      reservation
      constraint
      gpuType
      isFavoured
      state
      reason
      detail
      detailText
      notices
      noticeTexts
      submittedAt
      expectedStartAt
      startedAt
      endedAt
      elapsedSeconds
      timeLimitSeconds
      cpus
      memoryMiB
      gpus
      peakMemoryMiB
      nodes
      pids
      restarts
      exitCode
      signal
      stdout
      stderr
    }
    jobReport(drvm: $drvm, job: $job) {
      directory
      project
      ranks
      nodeCount
      scratchMiB
      reservedCpus
      wait {
        jobsAhead
        free {
          node
          cpus
          memoryMiB
          gpus
        }
        dependsOn
        notBefore
      }
      stepSeconds
      samples {
        cpus
        memoryMiB
      }
      moves {
        elapsedSeconds
        from
        to
      }
      cpuEfficiency
      memoryEfficiency
      array {
        count
        states {
          state
          count
          indexes
        }
        hasForgottenFailure
      }
      suggestion {
        cpus
        memoryMiB
        timeLimitSeconds
      }
    }
  }
`);

export const JobScriptQuery = graphql(`
  query JobScript($drvm: ID!, $job: ID!) {
    jobScript(drvm: $drvm, job: $job) {
      text
      args
      options
      maySubmitAgain
    }
  }
`);

export const ProjectsQuery = graphql(`
  query Projects($drvm: ID!) {
    projects(drvm: $drvm) {
      name
      members
      since
      cpuHours
      gpuHours
      chargedCpuHours
      chargedGpuHours
      parent
      shares
      maxCpus
      maxGpus
      maxRunningJobs
      coordinators
      groups
      department
      isMember
      rights
      hasFolder
      folder
      folderLimitMiB
      folderUsedBytes
      folderAllowedBytes
      folderProblem
    }
  }
`);

export const SetProjectMutation = graphql(`
  mutation SetProject($drvm: ID!, $project: String!, $input: ProjectInput!, $base: ProjectInput, $isNew: Boolean!) {
    setProject(drvm: $drvm, project: $project, input: $input, base: $base, isNew: $isNew) {
      name
    }
  }
`);

export const RemoveBranchMutation = graphql(`
  mutation RemoveBranch($drvm: ID!, $projects: [String!]!) {
    changeProjects(drvm: $drvm, input: { remove: $projects }) {
      name
    }
  }
`);

export const RemoveProjectMutation = graphql(`
  mutation RemoveProject($drvm: ID!, $project: String!) {
    removeProject(drvm: $drvm, project: $project)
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
      id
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
  query JobQueues($after: String, $search: String) {
    jobQueues(first: 25, after: $after, search: $search) {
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

export const JobHistoryQuery = graphql(`
  query JobHistory($first: Int!, $after: String, $filter: PastJobFilter) {
    jobHistory(first: $first, after: $after, filter: $filter) {
      nodes {
        key
        id
        number
        count
        name
        drvm
        drvmId
        user
        department
        project
        partition
        state
        exitCode
        startedAt
        endedAt
        elapsedSeconds
        cpus
        gpus
        memoryMiB
        hasPage
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);
