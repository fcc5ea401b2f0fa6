import { AuthorityView } from '@drvs/contracts';
import { Query, Resolver } from '@nestjs/graphql';
import { objectType } from '../graphql/derived-types.js';
import { ApiAuthority } from './api-authority.js';

const Authority = objectType('Authority', AuthorityView);

@Resolver()
export class AuthorityResolver {
  constructor(private readonly apiAuthority: ApiAuthority) {}

  @Query(() => Authority, {
    nullable: true,
    description: "The authority of the cluster's own TLS certificates; null without TLS",
  })
  authority(): Promise<AuthorityView | null> {
    return this.apiAuthority.view();
  }
}
