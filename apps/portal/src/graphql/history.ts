import { graphql } from './document';

export const HistoryQuery = graphql(`
  query History($drvm: String, $node: String, $metric: String!, $step: Int!) {
    telemetryHistory(drvm: $drvm, node: $node, metric: $metric, step: $step) {
      from
      to
      series {
        node
        metric
        points {
          at
          mean
        }
      }
    }
  }
`);
