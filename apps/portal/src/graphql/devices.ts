import { graphql } from './document';

export const DevicesQuery = graphql(`
  query Devices($node: String, $drvm: ID) {
    devices(node: $node, drvm: $drvm) {
      id
      name
      key
      node
      type
      sizeBytes
      present
      reserved
      total
      drvm
      drvmId
      tenant
    }
  }
`);

export const DeviceTargetsQuery = graphql(`
  query DeviceTargets($name: String!) {
    node(name: $name) {
      id
      slices {
        id
        drvm
        drvmId
        tenant
      }
    }
  }
`);

export const AttachDeviceMutation = graphql(`
  mutation AttachDevice($drvm: ID!, $device: ID!) {
    attachDevice(drvm: $drvm, device: $device) {
      id
    }
  }
`);

export const DetachDeviceMutation = graphql(`
  mutation DetachDevice($drvm: ID!, $device: ID!) {
    detachDevice(drvm: $drvm, device: $device) {
      id
    }
  }
`);

export const MoveDeviceMutation = graphql(`
  mutation MoveDevice($drvm: ID!, $device: ID!, $to: ID!) {
    moveDevice(drvm: $drvm, device: $device, to: $to) {
      isDone
      copiedBytes
      sizeBytes
    }
  }
`);

export const SetDeviceMutation = graphql(`
  mutation SetDevice($device: ID!, $reserved: Int!) {
    setDevice(device: $device, reserved: $reserved) {
      id
    }
  }
`);
