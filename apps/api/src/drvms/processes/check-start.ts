import { capabilitiesOf, DrvsError, msg, requireFeature, type StartProcess } from '@drvs/contracts';

/** @throws DrvsError InvalidInput for options of a start that contradict each other */
export function checkStart(request: StartProcess, dvos: string): void {
  const { program, stdinPath, restart, attach, temporaryFiles = [] } = request;
  if (attach?.stdin) requireFeature(dvos, 'streamedInput', 'attach.stdin');
  if (request.directories !== undefined && capabilitiesOf(dvos).nativePrograms) {
    throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM has no WASI preopens`, {
      field: 'directories',
      hint: 'Omit directories (`--dir`): its programs see all its files.',
    });
  }
  if (attach?.stdin && (stdinPath !== null || restart)) {
    throw new DrvsError('InvalidInput', 'Input cannot be streamed with stdinPath or with restart', {
      field: 'attach.stdin',
      hint: 'Upload the input, and name it in stdinPath alone.',
    });
  }
  if (request.checkpointEverySeconds !== undefined) checkCheckpoints(request, dvos);
  if (isQueued(request) && (restart || request.checkpointEverySeconds !== undefined)) {
    throw new DrvsError(
      'InvalidInput',
      'A run that waits in the job queue cannot have restart or checkpointEverySeconds',
      {
        hint: 'Submit it as a job (`drvs job submit`), which is requeued if its node is lost.',
      },
    );
  }
  if (temporaryFiles.some((path) => path !== program && path !== stdinPath)) {
    throw new DrvsError('InvalidInput', 'Only program and stdinPath can be temporary files', {
      field: 'temporaryFiles',
    });
  }
}

function checkCheckpoints({ attach }: StartProcess, dvos: string): void {
  if (capabilitiesOf(dvos).migration?.unit !== 'task') {
    throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM does not support periodic checkpoints`, {
      field: 'checkpointEverySeconds',
      hint: 'Omit checkpointEverySeconds (`--checkpoint-every`), or create a DRVM with `--dvos linux`.',
    });
  }
  if (attach?.stdin) {
    throw new DrvsError('InvalidInput', 'Input cannot be streamed with checkpointEverySeconds', {
      field: 'attach.stdin',
      hint: 'Upload the input, and name it in stdinPath alone.',
    });
  }
}

export const isQueued = ({ cpus, memoryMiB }: StartProcess): boolean =>
  cpus !== undefined || memoryMiB !== undefined;
