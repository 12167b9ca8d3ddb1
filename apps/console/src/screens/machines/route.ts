import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const machinesRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/machines',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./machines.tsx'), 'MachinesScreen'),
})
