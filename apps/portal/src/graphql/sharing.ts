import { graphql } from './document';

export const SharingQuery = graphql(`
  query Sharing($drvm: ID!) {
    sharing(drvm: $drvm) {
      owner
      isPrivate
      course
      access
      shares {
        grantee
        access
      }
    }
  }
`);

export const ShareMutation = graphql(`
  mutation Share($drvm: ID!, $grantee: String!, $access: String!) {
    shareDrvm(drvm: $drvm, grantee: $grantee, access: $access) {
      drvmId
    }
  }
`);

export const UnshareMutation = graphql(`
  mutation Unshare($drvm: ID!, $grantee: String!, $confirm: Boolean) {
    unshareDrvm(drvm: $drvm, grantee: $grantee, confirm: $confirm) {
      drvmId
    }
  }
`);

export const SetOwnerMutation = graphql(`
  mutation SetOwner($drvm: ID!, $owner: String) {
    setDrvmOwner(drvm: $drvm, owner: $owner) {
      drvmId
    }
  }
`);
