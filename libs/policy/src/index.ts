export { planBalance, planMending } from './balance/balance.js';
export { planConsolidation } from './consolidate/consolidate.js';
export { partForTasks } from './drain/divide-slice.js';
export { listTasks, planDrain } from './drain/drain.js';
export { planEvacuation } from './evacuate/evacuate.js';
export { InvalidConstraint, parseConstraint } from './jobs/constraint.js';
export {
  inPlacingOrder,
  placeGroup,
  planEmptying,
  planForcedEmptying,
  type TargetRoom,
  type TaskGroup,
} from './jobs/empty-slice.js';
export { expectedWaits } from './jobs/expected-waits.js';
export {
  type Association,
  type FairShare,
  FairTree,
  fairShareOf,
  type Payer,
  type ShareTree,
} from './jobs/fair-share.js';
export {
  countWaiting,
  firstOfEach,
  type QueueState,
  type RunningJob,
  shareOf,
  totalOf,
  type WaitingJob,
} from './jobs/job-state.js';
export { exclusionsOf, featuresOf, isInPartition } from './jobs/node-rule.js';
export {
  hasRoomFor,
  type JobPart,
  type NodeAmounts,
  type NodeOffer,
  occupy,
  type PlaceRequest,
  placeJob,
  type Room,
} from './jobs/place-job.js';
export { jobsToPreempt } from './jobs/preempt-jobs.js';
export { type Quota, QuotaLedger } from './jobs/quotas.js';
export { nodeSetOf, type Schedule, scheduleJobs } from './jobs/schedule-jobs.js';
export {
  expandHosts,
  formatHosts,
  formatIndexes,
  parseDuration,
  parseMiB,
  splitList,
} from './jobs/slurm-notation.js';
export type { DrainMeasures } from './parking/park.js';
export type { CandidateSet } from './placement/candidate-search.js';
export { listCandidates, MAX_CANDIDATES } from './placement/candidates.js';
export {
  alikeTraitsOf,
  brokenTerms,
  isEligible,
  isTolerated,
  reject as whyNotEligible,
} from './placement/eligibility.js';
export { placeDrvm } from './placement/placement.js';
export * from './placement/placement-request.js';
export { requirePoolRoom, withDiskFor } from './placement/pool-room.js';
export type { PlacementRefusal } from './placement/refusal.js';
export { ClusterState } from './plan/cluster-state.js';
export type { PlanInput } from './plan/complete-plan.js';
export { learnPauseCost, type ObservedMove } from './plan/learned-cost.js';
export { migrationCost, modelFor } from './plan/migration-cost.js';
export { type PhaseLimits, phasesOfSteps } from './plan/phases.js';
export type { Plan, PlanStep } from './plan/plan.js';
export { adviceFor, wordsFor } from './plan/reasons.js';
export { scoreOf } from './plan/score.js';
export { DEFAULT_POLICY, type PlannerPolicy, plannerPolicy } from './planner-policy.js';
export { planWake } from './power/wake.js';
export { type ExpectedHour, expectedDemand, mostWithin } from './power/week-forecast.js';
export * from './reallocate/lending.js';
export { planReallocation } from './reallocate/reallocate.js';
export type { Outlook } from './reservations/booking-timeline.js';
export { type Booking, Bookings, type JobTerms, SAVE_MARGIN_MS } from './reservations/bookings.js';
export { type Layout, layOut, type NodeSize, type Piece, type RoomRequest } from './reservations/lay-out.js';
export {
  nextOccurrenceOf,
  type Occurrence,
  occurrencesBetween,
  occurrencesOf,
} from './reservations/occurrences.js';
export { type BookedSchedule, scheduleAround, stateOutside } from './reservations/schedule-around.js';
export * from './resize/memory-shift.js';
export * from './resize/resize.js';
export type { Departure } from './restore/bring-back.js';
export { planRestore, type RestoreMode } from './restore/restore.js';
export { type DueTimes, decide, dueTimes, isTimeZone } from './schedules/due-times.js';
export { dominantShare, fairOrder, type WaitingDemand } from './shares/fair-order.js';
export { type DayReport, simulateDay } from './simulation/day.js';
export {
  TRACE_FORMATS,
  type Trace,
  type TraceOptions,
  TraceReader,
} from './simulation/trace/trace-reader.js';
export { capacityOf } from './snapshot/amounts.js';
export { bareDrvm, bareNode } from './snapshot/bare-records.js';
export type {
  ClusterSnapshot,
  DrvmRecord,
  NodePowerState,
  NodeRecord,
  Parking,
  PowerModel,
  SliceRecord,
} from './snapshot/cluster-snapshot.js';
export { Ledger } from './snapshot/ledger.js';
export { minNodesFor } from './snapshot/replication.js';
export { planUndo } from './undo/undo.js';
export { type SupposedDrvm, suppose } from './what-if/what-if.js';
