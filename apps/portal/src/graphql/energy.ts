import { graphql } from './document';

export const EnergyQuery = graphql(`
  query Energy {
    energy {
      unallocatedKWh
      gramsCO2PerKWh
      now {
        watts
        nodesOn
        nodesOff
      }
      today {
        kWh
        savedKWh
        measured
      }
      month {
        kWh
        allOnKWh
        savedKWh
        measured
      }
      nodes {
        node
        state
        watts
        source
        todayKWh
        monthKWh
        savedKWh
      }
      tenants {
        tenant
        todayKWh
        monthKWh
      }
      drvms {
        drvm
        tenant
        todayKWh
        monthKWh
      }
    }
  }
`);

export const RecommendationsQuery = graphql(`
  query Recommendations {
    energyRecommendations {
      recommendations {
        node
        savedWatts
        moves
        reason
        why {
          code
        }
      }
      rejected {
        what
        rule
        reason
      }
    }
  }
`);

graphql(`
  fragment PlannerFields on PlannerSettings {
    generation
    updatedAt
    updatedBy
    modes {
      kind
      mode
    }
    policy {
      name
      value
      isDefault
    }
    windows {
      kinds
      effect
      days
      from
      to
      timeZone
    }
  }
`);

export const PlannerQuery = graphql(`
  query Planner {
    plannerSettings {
      ...PlannerFields
    }
  }
`);

export const ChangePlannerMutation = graphql(`
  mutation ChangePlanner($input: ChangePlannerInput!) {
    changePlanner(input: $input) {
      ...PlannerFields
    }
  }
`);
