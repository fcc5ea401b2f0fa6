import { graphql } from './document';
import './fragments';

graphql(`
  fragment SupposedClusterFields on SupposedCluster {
    nodesOn
    watts
    strain
    nodes {
      name
      state
      isNew
      capacity {
        ...AmountFields
      }
      allocated {
        ...AmountFields
      }
      used {
        ...AmountFields
      }
      slices {
        drvm
        allocated {
          ...AmountFields
        }
        used {
          ...AmountFields
        }
      }
    }
  }
`);

export const WhatIfQuery = graphql(`
  query WhatIf($input: WhatIfInput!) {
    whatIf(input: $input) {
      before {
        ...SupposedClusterFields
      }
      after {
        ...SupposedClusterFields
      }
      steps {
        action
        drvm
        node
        from
        to
        reason
        why {
          code
        }
      }
      violations {
        what
        rule
        reason
      }
      plans {
        kind
        node
      }
    }
  }
`);

/** What may be chosen. */
export const PresentQuery = graphql(`
  query Present {
    nodes(first: 500) {
      nodes {
        id
        name
      }
    }
    drvms(first: 500) {
      nodes {
        id
        name
        tenant
      }
    }
    tenants(first: 100) {
      nodes {
        id
        name
      }
    }
  }
`);
