import { graphql } from './document';

export const ImportPeopleMutation = graphql(`
  mutation ImportPeople($input: RosterInput!) {
    importUsers(input: $input) {
      notices
      rows {
        line
        name
        displayName
        email
        role
        outcome
        password
        column
        error
        hint
      }
    }
  }
`);

export const ImportDrvmsMutation = graphql(`
  mutation ImportDrvms($template: String!, $file: String!, $dryRun: Boolean!) {
    importDrvmFile(template: $template, file: $file, dryRun: $dryRun) {
      notices
      rows {
        line
        name
        outcome
        nodes
        column
        error
        hint
        values {
          tenant
          owner
          cpu
          memoryMiB
          diskGiB
          leaseSeconds
          leaseEndsAt
        }
      }
    }
  }
`);
