import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const accessRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/access',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./access.tsx'), 'AccessScreen'),
})
