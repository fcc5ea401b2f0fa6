import { graphql } from './document';

export const AuditQuery = graphql(`
  query Audit($first: Int, $after: String, $search: String) {
    log: audit(first: $first, after: $after, search: $search) {
      nodes {
        id
        at
        actor
        tokenId
        tokenOwner
        action
        object
        tenant
        details
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);

export const VerifyAuditMutation = graphql(`
  mutation VerifyAudit {
    verifyAudit {
      intact
      entries
      firstBroken
      headHash
    }
  }
`);

export const ArchiveAuditMutation = graphql(`
  mutation ArchiveAudit($before: String!) {
    archiveAudit(before: $before) {
      entries
      file
      host
      hasMore
    }
  }
`);
