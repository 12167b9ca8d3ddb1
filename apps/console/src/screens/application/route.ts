import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { numberParam, rootRoute } from '../../shell/root-route.ts'

export const applicationRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/applications/$name',
  validateSearch: (search): { revision?: number | undefined } => ({ revision: numberParam(search['revision']) }),
  component: lazyRouteComponent(() => import('./application.tsx'), 'ApplicationScreen'),
})
