import type { OperationKind } from '@drvs/contracts';
import { once, type PlannedStep, stepsOf } from '../operations/operation-plan.js';

const STEP_NAMES: Partial<Record<OperationKind, string>> = {
  'image.import': 'check and store the image',
  'image.pull': 'pull and store the image',
  'image.build': 'build and store the image',
  'image.delete': "delete the image's files",
};
export const IMAGE_OPERATIONS = Object.keys(STEP_NAMES) as OperationKind[];

export const imageSteps = (kind: OperationKind): PlannedStep[] => stepsOf([once(kind, STEP_NAMES[kind]!)]);
