import { splitList } from '../jobs/commands/ranges.js';
import { parseInstant } from '../jobs/commands/times.js';
import { JobError } from '../jobs/job-error.js';
import { ACCOUNTING_FIELDS, RESTARTS_FIELD, rowsOf, suffixOf } from './accounting-rows.js';
import type { SlurmCommand } from './invocation.js';
import { elementsOf, inOrder, selectJobs } from './job-selection.js';
import { OptionReader, oneOf, parsed } from './options.js';
import { nameOf } from './squeue-fields.js';
import { selectFields, tableLines } from './tables.js';

const READER = new OptionReader(
  'sacct [OPTION...]',
  `jobs|j= user|uid|u= allusers|a states|state|s= name= partition|r= account|accounts|A= nodelist|N= starttime|S= endtime|E= allocations|X array
   format|fields|o= brief|b long|l helpformat|e noheader|n parsable|p parsable2|P delimiter= units= noconvert clusters|cluster|M= allclusters|L local help|h qos|q=`,
  {
    refused: 'duplicates|D json yaml truncate|T batch-script|B env-vars completion|c',
    repeated: ['jobs', 'format'],
  },
);

const FORMATS = {
  plain: 'JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode',
  brief: 'JobID,State,ExitCode',
  long: `JobID JobIDRaw JobName Partition MaxVMSize MaxVMSizeNode MaxVMSizeTask AveVMSize MaxRSS MaxRSSNode MaxRSSTask AveRSS MaxPages
  MaxPagesNode MaxPagesTask AvePages MinCPU MinCPUNode MinCPUTask AveCPU NTasks AllocCPUS Elapsed State ExitCode AveCPUFreq
  ReqCPUFreqMin ReqCPUFreqMax ReqCPUFreqGov ReqMem ConsumedEnergy MaxDiskRead MaxDiskReadNode MaxDiskReadTask AveDiskRead
  MaxDiskWrite MaxDiskWriteNode MaxDiskWriteTask AveDiskWrite ReqTRES AllocTRES TRESUsageInAve TRESUsageInMax TRESUsageInMaxNode
  TRESUsageInMaxTask TRESUsageInMin TRESUsageInMinNode TRESUsageInMinTask TRESUsageInTot TRESUsageOutMax TRESUsageOutMaxNode
  TRESUsageOutMaxTask TRESUsageOutAve TRESUsageOutTot`,
};

export const sacct: SlurmCommand = (deps, { args, env, user }) => {
  const { options, operands } = READER.read(args);
  if (operands.length > 0) throw new JobError(`Unknown arguments: ${operands[0]}`);
  if (options.has('helpformat')) return { lines: ACCOUNTING_FIELDS.map(([name]) => name) };
  const usual = options.has('long') ? FORMATS.long : options.has('brief') ? FORMATS.brief : env.SACCT_FORMAT;
  const columns = selectFields(
    ACCOUNTING_FIELDS,
    options.get('format') ?? usual ?? FORMATS.plain,
    RESTARTS_FIELD,
  );
  const names = options.has('jobs') ? splitList(options.get('jobs')!) : undefined;
  if (!names && !options.has('allusers') && !options.has('user')) options.set('me', '');
  const [from = names ? 0 : new Date().setHours(0, 0, 0, 0), to = Date.now()] = ['starttime', 'endtime'].map(
    (name) => parsed(options, name, (text) => parseInstant(text, Date.now(), false)),
  );
  const listed = selectJobs(
    deps,
    names?.map((name) => name.split('.')[0]!),
    options,
    user,
  )
    .filter(({ job, submission }) => submission.at <= to && (job.endedAt ?? from) >= from)
    .sort(inOrder);
  const units = parsed(options, 'units', oneOf('k', 'm', 'g', 't'))?.toUpperCase();
  const steps = names?.every((name) => name.includes('.')) ? new Set(names) : undefined;
  const rows = (options.has('array') ? elementsOf(listed) : listed.values())
    .flatMap((each) => rowsOf({ ...each, units }, options.has('allocations')))
    .filter((row) => steps?.has(nameOf(row) + suffixOf(row)) ?? true);
  return { lines: tableLines(columns, rows, options) };
};
