import { DvosKindView } from '@drvs/contracts';
import { Get } from '@nestjs/common';
import { Endpoint, listResponse, RestController } from '../../platform/openapi/endpoint.js';
import { DVOS_KINDS } from './dvos-kinds.js';

@RestController('api/v1/dvos-kinds', 'drvms')
export class DvosKindsController {
  @Get()
  @Endpoint({
    summary: 'List the kinds of DVOS and their capabilities',
    response: listResponse(DvosKindView),
  })
  list(): { items: DvosKindView[] } {
    return { items: DVOS_KINDS };
  }
}
