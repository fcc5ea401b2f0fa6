import { graphql } from './document';
import './fragments';

graphql(`
  fragment PlanFields on ClusterPlan {
    id
    kind
    node
    createdAt
    requestedBy
    operation
    operationState
    steps {
      action
      parking
      drvm
      pid
      command
      node
      from
      to
      bytes
      pauseMs
      reason
      outages {
        ...OutageFields
      }
      why {
        code
      }
    }
    gain {
      strainBefore
      strainAfter
      unmetCpuBefore
      unmetCpuAfter
      nodesOnBefore
      nodesOnAfter
      wattsBefore
      wattsAfter
    }
    cost {
      moves
      bytes
      pauseMs
    }
    rejected {
      what
      reason
      reasonText
      rule
      advice
    }
  }
`);

export const PlansQuery = graphql(`
  query Plans($first: Int) {
    plans(first: $first) {
      nodes {
        ...PlanFields
      }
    }
  }
`);

export const MakePlanMutation = graphql(`
  mutation MakePlan($kind: String!, $node: String) {
    makePlan(kind: $kind, node: $node) {
      ...PlanFields
    }
  }
`);

export const ApplyPlanMutation = graphql(`
  mutation ApplyPlan($id: ID!) {
    applyPlan(id: $id) {
      id
    }
  }
`);

export const UndoPlanMutation = graphql(`
  mutation UndoPlan($id: ID!) {
    undoPlan(id: $id) {
      ...PlanFields
    }
  }
`);

export const MaintainNodesMutation = graphql(`
  mutation MaintainNodes($nodes: [String!], $all: Boolean, $whenReady: Boolean, $atOnce: Int, $work: String, $drainWithinSeconds: Int, $atLimit: String, $suspend: Boolean, $staysDrained: Boolean) {
    maintainNodes(nodes: $nodes, all: $all, whenReady: $whenReady, atOnce: $atOnce, work: $work, drainWithinSeconds: $drainWithinSeconds, atLimit: $atLimit, suspend: $suspend, staysDrained: $staysDrained) {
      id
    }
  }
`);
