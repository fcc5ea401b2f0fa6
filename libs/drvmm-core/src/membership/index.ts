/** Membership, liveness and load. A separate entry point, so that an agent loads none of the other protocols. */
export {
  ConsensusNode,
  MAX_VOTERS,
} from '../consensus/consensus-node.js';
export { groupOfRaftFrame } from '../consensus/raft-message.js';
export { DecayingAverage } from '../sensing/decaying-average.js';
export { LoadBoard } from '../sensing/load-board.js';
export { MEMBERSHIP_FRAME_BYTES, MemberState } from './membership-frame.js';
export { DEFAULT_SWIM_TIMING, type Member, Swim, type SwimEvent } from './swim.js';
