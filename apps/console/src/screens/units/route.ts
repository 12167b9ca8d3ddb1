import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const unitsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/units',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./units.tsx'), 'UnitsScreen'),
})
