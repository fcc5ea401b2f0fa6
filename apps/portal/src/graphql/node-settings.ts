import { graphql } from './document';

export const CordonNodeMutation = graphql(`
  mutation CordonNode($node: String!, $reason: String) {
    cordonNode(node: $node, reason: $reason) {
      nodeId
    }
  }
`);

export const UncordonNodeMutation = graphql(`
  mutation UncordonNode($node: String!) {
    uncordonNode(node: $node) {
      nodeId
    }
  }
`);

export const RemoveLostNodeMutation = graphql(`
  mutation RemoveLostNode($node: ID!, $confirm: String!) {
    removeNode(node: $node, force: true, confirm: $confirm)
  }
`);

export const SetNodeLabelsMutation = graphql(`
  mutation SetNodeLabels($node: ID!, $labels: [LabelInput!]!) {
    setNodeLabels(node: $node, labels: $labels) {
      id
    }
  }
`);

export const SetNodeTaintsMutation = graphql(`
  mutation SetNodeTaints($node: String!, $add: [String!]!, $remove: [String!]!) {
    setNodeTaints(node: $node, add: $add, remove: $remove) {
      nodeId
    }
  }
`);

export const SetNodeTraitsMutation = graphql(`
  mutation SetNodeTraits($node: String!, $add: [String!]!, $remove: [String!]!) {
    setNodeTraits(node: $node, add: $add, remove: $remove) {
      nodeId
    }
  }
`);

export const NodeSettingsQuery = graphql(`
  query NodeSettings($node: String!) {
    node(name: $node) {
      id
      labels {
        key
        value
      }
    }
    nodeRules(node: $node) {
      taints
      set
    }
    nodeInventory(node: $node) {
      generation
      classes {
        class
        total
        reserved
        ratio
      }
    }
    nodePower(node: $node) {
      driver
      settings
      automatic
      hasSecret
    }
  }
`);

export const SetNodeInventoryMutation = graphql(`
  mutation SetNodeInventory($node: String!, $classes: [InventoryInput!]!) {
    setNodeInventory(node: $node, classes: $classes) {
      nodeId
    }
  }
`);

export const SetNodePowerMutation = graphql(`
  mutation SetNodePower($node: String!, $driver: String, $settings: String, $secret: String, $automatic: Boolean) {
    setNodePower(node: $node, driver: $driver, settings: $settings, secret: $secret, automatic: $automatic) {
      node
    }
  }
`);

export const TestNodePowerMutation = graphql(`
  mutation TestNodePower($node: String!) {
    testNodePower(node: $node) {
      power
      detail
      detailText
      milliseconds
    }
  }
`);

export const DiagnoseMutation = graphql(`
  mutation Diagnose($moveIn: String) {
    diagnose(moveIn: $moveIn) {
      findings {
        check
        subject
        status
        detail
        remedy
        detailText
        remedyText
      }
    }
  }
`);

export const FailureModeQuery = graphql(`
  query FailureMode {
    failureMode
  }
`);

export const SetFailureModeMutation = graphql(`
  mutation SetFailureMode($mode: String!) {
    setFailureMode(mode: $mode)
  }
`);

export const UpgradePlanQuery = graphql(`
  query UpgradePlan($allowUnprotected: Boolean, $suspend: Boolean) {
    upgradePlan(allowUnprotected: $allowUnprotected, suspend: $suspend) {
      version
      operation
      nodes {
        id
        name
        action
        agentVersion
      }
      restarts {
        drvmId
        drvm
        tenant
        processes
        reason
        node
        rule
      }
    }
  }
`);

export const UpgradeNodesMutation = graphql(`
  mutation UpgradeNodes($input: UpgradeInput!) {
    upgradeNodes(input: $input) {
      id
    }
  }
`);
