import type { Alert, Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { type AlertRow, type RuleRow, WITH_TENANT } from './alert-view.js';

/** The writes to the tables `alert` and `alert_rule`. The caller owns the transaction. */
export const alertRepository = {
  open(tx: Transaction, data: Prisma.AlertCreateManyInput): Promise<Alert> {
    return tx.alert.create({ data });
  },

  update(tx: Transaction, id: string, data: Prisma.AlertUpdateManyMutationInput): Promise<Alert> {
    return tx.alert.update({ where: { id }, data });
  },

  silence(tx: Transaction, id: string, silencedUntil: Date | null, by: string): Promise<AlertRow> {
    const data = { silencedUntil, silencedBy: silencedUntil && by };
    return tx.alert.update({ where: { id }, data, include: WITH_TENANT });
  },

  /** Nobody is notified of these. */
  async resolveOfDisabledRules(tx: Transaction, resolvedAt: Date): Promise<void> {
    const where = { rule: { enabled: false }, state: { not: 'resolved' } };
    await tx.alert.updateMany({ where, data: { state: 'resolved', resolvedAt } });
  },

  async discard(tx: Transaction, id: string): Promise<void> {
    await tx.alert.delete({ where: { id } });
  },

  createRule(tx: Transaction, data: Prisma.AlertRuleCreateManyInput): Promise<RuleRow> {
    return tx.alertRule.create({ data, include: WITH_TENANT });
  },

  async addMissingRules(tx: Transaction, data: Prisma.AlertRuleCreateManyInput[]): Promise<void> {
    await tx.alertRule.createMany({ data, skipDuplicates: true });
  },

  changeRule(tx: Transaction, id: string, data: Prisma.AlertRuleUpdateManyMutationInput): Promise<RuleRow> {
    return tx.alertRule.update({ where: { id }, data, include: WITH_TENANT });
  },

  async removeRule(tx: Transaction, id: string): Promise<void> {
    await tx.alertRule.delete({ where: { id } });
  },
};
