import { graphql } from './document';
import './fragments';

graphql(`
  fragment ClusterFields on Node {
    id
    name
    state
    lastSeenAt
    agentVersion
    containerVersions
    isolationTexts
    capacity {
      ...AmountFields
    }
    allocated {
      ...AmountFields
    }
    used {
      ...AmountFields
    }
    slices {
      id
      drvm
      drvmId
      tenant
      cpu
      ceilingCpu
      heldCpu
      memoryMiB
      diskGiB
      state
      usedCpu
      usedMemoryMiB
      processes
    }
  }
`);

graphql(`
  fragment ClusterMapFields on ClusterMap {
    all
    up
    drvms
    found
    after
    capacity {
      ...AmountFields
    }
    allocated {
      ...AmountFields
    }
    used {
      ...AmountFields
    }
    nodes {
      ...ClusterFields
    }
  }
`);

export const ClusterMapQuery = graphql(`
  query ClusterMap($words: String, $after: Int) {
    clusterMap(words: $words, after: $after) {
      ...ClusterMapFields
    }
  }
`);

export const ClusterMapSubscription = graphql(`
  subscription ClusterMapLive($words: String, $after: Int) {
    clusterMap(words: $words, after: $after) {
      ...ClusterMapFields
    }
  }
`);

export const NodePageQuery = graphql(`
  query NodePage($words: String, $after: Int) {
    nodePage(words: $words, after: $after) {
      all
      found
      after
      nodes {
        ...ClusterFields
      }
    }
  }
`);

export const NodeNamesQuery = graphql(`
  query NodeNames {
    clusterMap(first: 1) {
      names
    }
  }
`);

export const ClusterAtQuery = graphql(`
  query ClusterAt($at: String!, $words: String, $after: Int) {
    clusterAt(at: $at, words: $words, after: $after) {
      ...ClusterMapFields
    }
  }
`);

export const NodeQuery = graphql(`
  query NodeDetail($name: String!) {
    node(name: $name) {
      ...ClusterFields
      kinds {
        kind
        isOffered
        notes
        noteTexts
      }
      labels {
        key
        value
      }
      interfaces {
        name
        addresses
        speedMbps
        state
      }
    }
  }
`);
