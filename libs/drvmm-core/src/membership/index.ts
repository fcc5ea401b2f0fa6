/** Who belongs, who is there, and how loaded. A door of its own, so that an agent loads nothing else of the protocols. */
export { ConsensusNode, VOTERS_MOST } from '../consensus/consensus-node.js';
export { groupOfRaftFrame } from '../consensus/raft-message.js';
export { DecayingAverage } from '../sensing/decaying-average.js';
export { LoadBoard } from '../sensing/load-board.js';
export { MEMBERSHIP_FRAME_BYTES, MemberState } from './membership-frame.js';
export { DEFAULT_SWIM_TIMING, type Member, Swim, type SwimEvent } from './swim.js';
