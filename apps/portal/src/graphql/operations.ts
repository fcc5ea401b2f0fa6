import { graphql } from './document';
import './fragments';

graphql(`
  fragment OperationFields on Operation {
    id
    kind
    state
    progress
    subject
    result
    awaits
    requestedBy
    requestId
    createdAt
    endedAt
    steps {
      name
      nameText
      state
      startedAt
      endedAt
      error
      errorText
    }
    error {
      ...ErrorFields
    }
  }
`);

export const OperationsQuery = graphql(`
  query Operations($first: Int, $state: String, $kind: String) {
    operations(first: $first, state: $state, kind: $kind) {
      nodes {
        ...OperationFields
      }
    }
  }
`);

/** What the badge in the header counts. */
export const GoingOperationsQuery = graphql(`
  query GoingOperations($first: Int) {
    operations(first: $first) {
      nodes {
        id
        state
      }
    }
  }
`);

export const OperationSubscription = graphql(`
  subscription OperationProgress($id: ID!) {
    operation(id: $id) {
      ...OperationFields
    }
  }
`);

export const CancelOperationMutation = graphql(`
  mutation CancelOperation($id: ID!) {
    cancelOperation(id: $id) {
      id
      state
    }
  }
`);

export const RetryOperationMutation = graphql(`
  mutation RetryOperation($id: ID!) {
    retryOperation(id: $id) {
      id
      state
    }
  }
`);

export const ContinueOperationMutation = graphql(`
  mutation ContinueOperation($id: ID!, $nodes: [String!]) {
    continueOperation(id: $id, nodes: $nodes) {
      id
      state
    }
  }
`);

export const OperationLogQuery = graphql(`
  query OperationLog($id: ID!, $after: String, $first: Int) {
    operationLog(id: $id, after: $after, first: $first) {
      lines {
        text
        message
      }
      nextCursor
      ended
    }
  }
`);

export const OperationDrainsQuery = graphql(`
  query OperationDrains($id: ID!) {
    operation(id: $id) {
      drains {
        node
        saveJobs
        suspend
      }
    }
  }
`);
