import { DvosKindView } from '@drvs/contracts';
import { Controller, Get } from '@nestjs/common';
import { ApiTags } from '@nestjs/swagger';
import { Endpoint, listResponse } from '../../platform/openapi/endpoint.js';
import { DVOS_KINDS } from './dvos-kinds.js';

@ApiTags('drvms')
@Controller('api/v1/dvos-kinds')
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
