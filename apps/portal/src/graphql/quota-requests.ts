import { graphql } from './document';
import './fragments';

graphql(`
  fragment QuotaRequestFields on QuotaRequest {
    id
    tenant
    state
    more {
      ...AmountFields
    }
    granted {
      ...AmountFields
    }
    reason
    answer
    createdAt
  }
`);

export const QuotaRequestsQuery = graphql(`
  query QuotaRequests($first: Int) {
    quotaRequests(first: $first) {
      nodes {
        ...QuotaRequestFields
      }
    }
  }
`);

/** Those that await a decision. */
export const OpenQuotaRequestsQuery = graphql(`
  query OpenQuotaRequests($first: Int) {
    quotaRequests(first: $first, state: "open") {
      nodes {
        id
      }
    }
  }
`);

/** What the cluster could still give. */
export const ClusterRoomQuery = graphql(`
  query ClusterRoom {
    nodes(first: 500) {
      nodes {
        id
        state
        capacity {
          ...AmountFields
        }
        allocated {
          ...AmountFields
        }
      }
    }
  }
`);

export const RequestQuotaMutation = graphql(`
  mutation RequestQuota($more: QuotaInput!, $reason: String!, $tenant: String) {
    requestQuota(more: $more, reason: $reason, tenant: $tenant) {
      id
    }
  }
`);

export const ApproveQuotaRequestMutation = graphql(`
  mutation ApproveQuotaRequest($id: ID!, $granted: QuotaInput, $answer: String) {
    approveQuotaRequest(id: $id, granted: $granted, answer: $answer) {
      id
    }
  }
`);

export const RefuseQuotaRequestMutation = graphql(`
  mutation RefuseQuotaRequest($id: ID!, $reason: String!) {
    refuseQuotaRequest(id: $id, reason: $reason) {
      id
    }
  }
`);

export const WithdrawQuotaRequestMutation = graphql(`
  mutation WithdrawQuotaRequest($id: ID!) {
    withdrawQuotaRequest(id: $id) {
      id
    }
  }
`);
