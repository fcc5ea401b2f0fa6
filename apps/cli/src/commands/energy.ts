import type { EnergyRecommendationsView, EnergyReportView, EnergySpan } from '@drvs/contracts';
import type { Command } from 'commander';
import { renderFacts, renderSection } from '../output/table.js';
import type { Shell } from '../shell.js';

export function registerEnergy(program: Command, shell: Shell): void {
  program
    .command('energy')
    .description('show energy use and savings by node, department and DRVM')
    .option('--advice', 'also check the running cluster for nodes that could be powered off now')
    .action(async (options: { advice?: boolean }) => {
      const { api } = shell;
      const report = await api.get('/energy');
      const advice = options.advice ? await api.get('/energy/recommendations') : undefined;
      shell.result(
        { ...report, ...(advice ? { advice } : {}) },
        () => renderReport(report) + (advice ? renderAdvice(advice) : ''),
      );
    });
}

/** Watt-hours where a kilowatt-hour would show as nothing. */
export const formatKWh = (kWh: number): string =>
  Math.abs(kWh) < 0.1 ? `${(kWh * 1000).toFixed(1)} Wh` : `${kWh.toFixed(kWh < 10 ? 2 : 1)} kWh`;

const span = ({ kWh, allOnKWh, savedKWh, measured }: EnergySpan): string =>
  `${formatKWh(kWh)} of ${formatKWh(allOnKWh)} with all nodes on: ${formatKWh(savedKWh)} saved; ${Math.round(measured * 100)} % measured`;

const co2 = ({ month, gramsCO2PerKWh }: EnergyReportView): string => {
  const kg = (kWh: number) => `${((kWh * gramsCO2PerKWh) / 1000).toFixed(1)} kg`;
  return `${kg(month.kWh)}; ${kg(month.savedKWh)} saved`;
};

const SPANS = {
  TODAY: ({ todayKWh }: { todayKWh: number }) => formatKWh(todayKWh),
  MONTH: ({ monthKWh }: { monthKWh: number }) => formatKWh(monthKWh),
};

function renderReport(report: EnergyReportView): string {
  const { now, nodes, drvms, tenants, forecast } = report;
  return (
    renderFacts([
      ['Now', nodes.length > 0 ? `${now.watts} W; ${now.nodesOn} nodes on, ${now.nodesOff} off` : null],
      ['Today', span(report.today)],
      ['This month', span(report.month)],
      ['CO2 this month', report.gramsCO2PerKWh > 0 ? co2(report) : null],
      ['Unallocated this month', nodes.length > 0 ? formatKWh(report.unallocatedKWh) : null],
    ]) +
    renderSection('Nodes', nodes, {
      NODE: 'node',
      POWER: 'state',
      WATTS: ({ watts, source }) => `${watts} (${source})`,
      ...SPANS,
      SAVED: ({ savedKWh }) => formatKWh(savedKWh),
    }) +
    renderSection('Departments', tenants, { DEPARTMENT: 'tenant', ...SPANS }) +
    renderSection('DRVMs', drvms, { DRVM: ({ tenant, drvm }) => `${tenant}/${drvm}`, ...SPANS }) +
    renderSection('Expected demand', forecast.slice(0, 6), {
      FROM: 'at',
      CPU: ({ cpu }) => cpu.toFixed(1),
      BASIS: 'basis',
    }) +
    `\n${report.formula}\n`
  );
}

function renderAdvice({ recommendations, rejected, summary }: EnergyRecommendationsView): string {
  const could = renderSection('Could be switched off now: drvs plan consolidate --apply', recommendations, {
    NODE: 'node',
    SAVES: ({ savedWatts }) => `${savedWatts} W`,
    MOVES: 'moves',
    REASON: 'reason',
  });
  const stays = renderSection('Not now', rejected, { WHAT: 'what', REASON: 'reason' });
  return (could ? `${could}${summary}\n` : '\nNothing to switch off now.\n') + stays;
}
