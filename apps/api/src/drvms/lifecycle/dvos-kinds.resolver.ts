import { DvosKindView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import type { Actor } from '../../platform/access/actor.js';
import { Reader } from '../../platform/graphql/current-actor.js';
import { objectType } from '../../platform/graphql/derived-types.js';
import { DVOS_KINDS } from './dvos-kinds.js';

const DvosKindObject = objectType('DvosKind', DvosKindView);

@Resolver()
export class DvosKindsResolver {
  @Query(() => [DvosKindObject])
  dvosKinds(@Reader() _signedIn: Actor): DvosKindView[] {
    return DVOS_KINDS;
  }
}
