import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const unitRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/units/$name',
  validateSearch: (search): { tab?: string | undefined } => ({ tab: textParam(search['tab']) }),
  component: lazyRouteComponent(() => import('./unit.tsx'), 'UnitScreen'),
})
