import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const secretsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/secrets',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./secrets.tsx'), 'SecretsScreen'),
})
