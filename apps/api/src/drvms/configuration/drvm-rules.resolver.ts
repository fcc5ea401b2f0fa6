import { DrvmRulesView } from '@drvs/contracts';
import { Mutation, Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { GenerationArg, ParsedArg } from '../../platform/graphql/arguments.js';
import { Changer, Reader } from '../../platform/graphql/current-actor.js';
import { inputType, objectType } from '../../platform/graphql/derived-types.js';
import { IdArg } from '../../platform/graphql/id-argument.js';
import { DrvmRulesChange } from './drvm-rules.js';
import { DrvmRules } from './drvm-rules.service.js';

const DrvmRuleSet = objectType('DrvmRuleSet', DrvmRulesView, { broken: 'BrokenRule' });

const DrvmRulesInput = inputType(
  'DrvmRulesInput',
  DrvmRulesChange.describe('Each list that is given replaces the current one'),
);

@Resolver()
export class DrvmRulesResolver {
  constructor(private readonly rules: DrvmRules) {}

  @Query(() => DrvmRuleSet, {
    name: 'drvmRules',
    description: "A DRVM's placement rules, and which of them it violates",
  })
  rulesOf(@Reader() actor: Actor, @IdArg('drvm') drvm: string): Promise<DrvmRulesView> {
    return this.rules.show(actor, drvm);
  }

  @Mutation(() => DrvmRuleSet, { description: "Changes a DRVM's placement rules; nothing moves" })
  setDrvmRules(
    @Changer() actor: Actor,
    @IdArg('drvm') drvm: string,
    @ParsedArg('rules', DrvmRulesInput) rules: DrvmRulesChange,
    @GenerationArg() generation: number | null,
  ): Promise<DrvmRulesView> {
    return this.rules.change(actor, drvm, rules, generation);
  }
}
