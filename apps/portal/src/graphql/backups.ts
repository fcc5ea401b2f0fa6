import { graphql } from './document';

export const BackupsQuery = graphql(`
  query Backups($drvm: ID, $after: String, $first: Int) {
    backups(drvm: $drvm, after: $after, first: $first) {
      nodes {
        id
        tenant
        drvm
        createdAt
        files
        bytes
        readBytes
        jobs
        isScheduled
        keptUntil
        replacedBy
        isForeign
        state
        damage
        damageText
      }
      pageInfo {
        hasNextPage
        endCursor
      }
    }
  }
`);

export const BackupRepositoryQuery = graphql(`
  query BackupRepository {
    backupRepository {
      location
      passwordFile
      nextRunAt
      scheduled
    }
  }
`);

export const FinalBackupsQuery = graphql(`
  query FinalBackups {
    finalBackups {
      id
      drvm
      tenant
      deletedAt
      keptUntil
      bytes
      isWhole
    }
  }
`);

export const SetBackupRepositoryMutation = graphql(`
  mutation SetBackupRepository($input: BackupRepositoryInput!) {
    setBackupRepository(input: $input) {
      location
    }
  }
`);

export const CreateBackupMutation = graphql(`
  mutation CreateBackup($drvm: ID, $controlPlane: Boolean) {
    operation: createBackup(drvm: $drvm, controlPlane: $controlPlane) {
      id
    }
  }
`);

export const VerifyBackupMutation = graphql(`
  mutation VerifyBackup($id: ID!) {
    operation: verifyBackup(id: $id) {
      id
    }
  }
`);

export const RestoreBackupMutation = graphql(`
  mutation RestoreBackup($id: ID!, $input: RestoreBackupInput) {
    operation: restoreBackup(id: $id, input: $input) {
      id
    }
  }
`);

export const DeleteBackupMutation = graphql(`
  mutation DeleteBackup($id: ID!) {
    operation: deleteBackup(id: $id) {
      id
    }
  }
`);

export const SnapshotsQuery = graphql(`
  query Snapshots($drvm: ID!) {
    snapshots(drvm: $drvm) {
      name
    }
  }
`);

export const CreateSnapshotMutation = graphql(`
  mutation CreateSnapshot($drvm: ID!) {
    createSnapshot(drvm: $drvm) {
      name
      warnings
      warningTexts
    }
  }
`);

export const RestoreSnapshotMutation = graphql(`
  mutation RestoreSnapshot($drvm: ID!, $name: String!) {
    restoreSnapshot(drvm: $drvm, name: $name) {
      name
    }
  }
`);

export const DeleteSnapshotMutation = graphql(`
  mutation DeleteSnapshot($drvm: ID!, $name: String!) {
    deleteSnapshot(drvm: $drvm, name: $name)
  }
`);
