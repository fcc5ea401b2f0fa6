import { graphql } from './document';

export const HomeQuery = graphql(`
  query Home {
    home {
      drvms {
        id
        name
        dvos
        state
        suspended
        owner
        onDemand
        access
        expiresAt
        deletesAt
      }
      total
      personalQuota {
        drvms
        cpu
        memoryMiB
        diskGiB
      }
      owned {
        drvms
        cpu
        memoryMiB
        diskGiB
      }
      templates
    }
  }
`);

export const CreateOwnMutation = graphql(`
  mutation CreateOwn($template: String!, $name: String!) {
    createDrvmFromTemplate(template: $template, name: $name) {
      operation {
        id
      }
    }
  }
`);
