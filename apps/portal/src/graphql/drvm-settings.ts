import { graphql } from './document';

export const DrvmSettingsQuery = graphql(`
  query DrvmSettings($drvm: ID!) {
    drvmRules(drvm: $drvm) {
      affinity
      antiAffinity
      require
      forbid
      generation
      broken {
        node
        rule
        reason
      }
    }
    lease(drvm: $drvm) {
      endsAt
      state
      generation
    }
  }
`);

export const SetDrvmRulesMutation = graphql(`
  mutation SetDrvmRules($drvm: ID!, $generation: Int, $rules: DrvmRulesInput!) {
    setDrvmRules(drvm: $drvm, generation: $generation, rules: $rules) {
      generation
    }
  }
`);

export const MendDrvmRulesMutation = graphql(`
  mutation MendDrvmRules($drvm: ID!) {
    mendDrvmRules(drvm: $drvm) {
      id
    }
  }
`);

export const SetLeaseMutation = graphql(`
  mutation SetLease($drvm: ID!, $generation: Int, $lease: LeaseInput!) {
    setLease(drvm: $drvm, generation: $generation, lease: $lease) {
      endsAt
    }
  }
`);

export const ExtendLeaseMutation = graphql(`
  mutation ExtendLease($drvm: ID!, $generation: Int, $bySeconds: Int!) {
    extendLease(drvm: $drvm, generation: $generation, bySeconds: $bySeconds) {
      endsAt
    }
  }
`);

export const RemoveLeaseMutation = graphql(`
  mutation RemoveLease($drvm: ID!, $generation: Int) {
    removeLease(drvm: $drvm, generation: $generation)
  }
`);

export const DrvmLimitsQuery = graphql(`
  query DrvmLimits($drvm: ID!) {
    drvmLimits(drvm: $drvm) {
      cpuWeight
      cpus
      diskMiBps
    }
  }
`);

export const SetDrvmLimitsMutation = graphql(`
  mutation SetDrvmLimits($drvm: ID!, $limits: DrvmLimitsInput!) {
    setDrvmLimits(drvm: $drvm, limits: $limits) {
      generation
    }
  }
`);

export const RotateDrvmKeysMutation = graphql(`
  mutation RotateDrvmKeys($drvm: ID!) {
    rotateDrvmKeys(drvm: $drvm) {
      fingerprint
    }
  }
`);
