import { graphql } from './document';

graphql(`
  fragment NetworkFields on DrvmNetwork {
    drvm
    drvmId
    generation
    outbound
    tenantOutbound
    closedOn
    address
    open { port from }
    publish { node port to from }
  }
`);

export const TenantGrantsQuery = graphql(`
  query TenantGrants($after: String) {
    tenantGrants(first: 50, after: $after) {
      nodes {
        tenant
        generation
        folders
        outbound
        proxy
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);

export const DrvmGrantsQuery = graphql(`
  query DrvmGrants($after: String) {
    drvmGrants(first: 50, after: $after) {
      nodes {
        ...NetworkFields
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);

export const DrvmNetworkQuery = graphql(`
  query DrvmNetwork($drvm: ID!) {
    drvmNetwork(drvm: $drvm) {
      ...NetworkFields
    }
  }
`);

export const SetSiteAccessMutation = graphql(`
  mutation SetSiteAccess($tenant: ID!, $access: SiteAccessInput!, $generation: Int) {
    setSiteAccess(tenant: $tenant, access: $access, generation: $generation) {
      tenant
    }
  }
`);

export const SetDrvmNetworkMutation = graphql(`
  mutation SetDrvmNetwork($drvm: ID!, $network: DrvmNetworkInput!, $generation: Int) {
    setDrvmNetwork(drvm: $drvm, network: $network, generation: $generation) {
      drvmId
    }
  }
`);
