import { expect } from '@jest/globals';

/** What each node's inventory counts as used is the sum of its slices, and fits. @param query runs SQL */
export async function expectInventoryOfSlices(query) {
  const rows = await query(`
    SELECT i.class, i.used <= (i.total - i.reserved) * i.allocation_ratio AS fits,
      i.used = coalesce((SELECT sum(CASE i.class WHEN 'cpuMilli' THEN cpu_milli WHEN 'memoryMiB' THEN memory_mib
        WHEN 'diskGiB' THEN charged_disk_gib ELSE network_mbps END) FROM slice s WHERE s.node_id = i.node_id), 0) AS agrees
    FROM inventory i`);
  expect(rows.length).toBeGreaterThan(0);
  expect(rows.filter(({ fits, agrees }) => !fits || !agrees)).toEqual([]);
}
