import { graphql } from './document';
import './fragments';

export const NodePowerQuery = graphql(`
  query NodePowerState($node: String!) {
    nodePower(node: $node) {
      node
      state
      since
      reason
      reasonText
      driver
      automatic
      watts
      source
      idleWatts
      fullWatts
    }
  }
`);

export const NodeRulesQuery = graphql(`
  query NodeRulesDetail($node: String!) {
    nodeRules(node: $node) {
      site
      rack
      taints
      found
      set
      probation
      checkedAt
      checks {
        name
        passed
        detail
        detailText
      }
    }
  }
`);

export const NodeHealthQuery = graphql(`
  query NodeHealth($node: String!) {
    node(name: $node) {
      id
      cordon {
        reason
        reasonText
        by
        at
        isAutomatic
      }
    }
    nodeRules(node: $node) {
      nodeId
      health {
        at
        sparedBecause
        items {
          name
          passed
          detail
          detailText
        }
      }
    }
  }
`);

export const DrainNodeMutation = graphql(`
  mutation DrainNode($name: String!) {
    drainNode(name: $name) {
      id
    }
  }
`);

export const RestoreNodeMutation = graphql(`
  mutation RestoreNode($name: String!, $mode: String!) {
    restoreNodeTo(name: $name, mode: $mode) {
      id
    }
  }
`);

export const SwitchNodeMutation = graphql(`
  mutation SwitchNode($node: String!, $power: String!, $force: String, $open: Boolean) {
    switchNodePower(node: $node, power: $power, force: $force, open: $open) {
      id
    }
  }
`);

export const NodeFailureQuery = graphql(`
  query NodeFailureState($node: String!) {
    nodeFailure(node: $node) {
      phase
      since
      reason
      reasonText
      heldUntil
      evidence {
        at
        by
        says
        saysText
      }
    }
  }
`);

/** Somebody has seen that it is off. */
export const ConfirmOffMutation = graphql(`
  mutation ConfirmOff($node: String!) {
    fenceNode(node: $node, confirmed: true) {
      phase
    }
  }
`);

export const ReleaseNodeMutation = graphql(`
  mutation ReleaseNode($node: String!) {
    releaseNode(node: $node) {
      phase
    }
  }
`);

export const RefreshNodesMutation = graphql(`
  mutation RefreshNodes($input: RefreshNodesInput!) {
    refreshNodes(input: $input) {
      id
    }
  }
`);

export const CheckNodeMutation = graphql(`
  mutation CheckNode($node: String!) {
    checkNode(node: $node) {
      nodeId
    }
  }
`);

export const AcceptNodeMutation = graphql(`
  mutation AcceptNode($node: String!) {
    acceptNode(node: $node) {
      nodeId
    }
  }
`);

export const RetireNodeMutation = graphql(`
  mutation RetireNode($name: String!) {
    retireNode(name: $name) {
      id
    }
  }
`);

export const EnrolmentMutation = graphql(`
  mutation Enrolment {
    createEnrolmentToken {
      token
      expiresAt
    }
  }
`);

export const NodePortsQuery = graphql(`
  query NodePorts($name: String!) {
    node(name: $name) {
      id
      ports {
        port
        drvm
      }
    }
  }
`);

export const PreviewDrainMutation = graphql(`
  mutation PreviewDrain($name: String!, $saveJobs: Boolean, $suspend: Boolean) {
    previewDrain(name: $name, saveJobs: $saveJobs, suspend: $suspend) {
      isComplete
      seconds
      drvms {
        id
        name
        tenant
        owner
        stays
        to
        reasons {
          what
          reason
          reasonText
          rule
          advice
        }
        parking
        savedJobs {
          job
          name
          user
        }
        unfitJobs {
          job
          name
          user
        }
        outages {
          ...OutageFields
        }
        tasks {
          pid
          command
          user
          to
          pauseMs
          obstacle
          obstacleText
          isSaved
        }
      }
    }
  }
`);
