import { graphql } from './document';

export const PoolsQuery = graphql(`
  query Pools {
    pools {
      id
      nodes
      usedBytes
      freeBytes
      allocatedGiB
      capacityGiB
      largest {
        id
        kind
        name
        tenant
        owner
        usedBytes
        allocatedGiB
      }
      tenants {
        tenant
        usedBytes
        allocatedGiB
      }
    }
  }
`);

export const QuarantineQuery = graphql(`
  query Quarantine {
    quarantine {
      drvmId
      name
      tenant
      node
      reason
      role
      since
    }
  }
`);

export const AdoptQuarantinedMutation = graphql(`
  mutation AdoptQuarantined($drvm: String!, $name: String, $tenant: String, $partial: Boolean!) {
    adoptQuarantined(drvm: $drvm, name: $name, tenant: $tenant, partial: $partial) {
      name
      warnings
      warningTexts
    }
  }
`);

export const PurgeQuarantinedMutation = graphql(`
  mutation PurgeQuarantined($drvm: String!, $node: String) {
    purgeQuarantined(drvm: $drvm, node: $node) {
      drvmId
    }
  }
`);

export const PruneBackupsMutation = graphql(`
  mutation PruneBackups {
    pruneBackups {
      id
    }
  }
`);

export const ScanBackupsMutation = graphql(`
  mutation ScanBackups {
    scanBackupRepository {
      backups
      unreadableSnapshots
    }
  }
`);

export const SetupQuery = graphql(`
  query Setup {
    pools {
      id
    }
    tenants(first: 100) {
      nodes {
        id
        allowedDvos
      }
    }
    backupRepository {
      nextRunAt
    }
  }
`);
