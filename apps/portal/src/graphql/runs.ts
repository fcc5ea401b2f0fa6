import { graphql } from './document';

export const RunsQuery = graphql(`
  query Runs($drvm: ID!, $first: Int!) {
    runs(drvm: $drvm, first: $first) {
      nodes {
        number
        pid
        command
        startedBy
        startedAt
        state
        durationMs
        exitCode
        signal
        reason
        cause
        outputBytes
        lostBytes
      }
      pageInfo {
        hasNextPage
      }
    }
  }
`);

export const RunOutputQuery = graphql(`
  query RunOutput($drvm: ID!, $run: Int!) {
    runOutput(drvm: $drvm, run: $run)
  }
`);

export const DeleteRunOutputMutation = graphql(`
  mutation DeleteRunOutput($drvm: ID!, $run: Int!) {
    deleteRunOutput(drvm: $drvm, run: $run)
  }
`);
