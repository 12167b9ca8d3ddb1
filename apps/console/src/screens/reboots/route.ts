import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute } from '../../shell/root-route.ts'

export const rebootsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/reboots',
  component: lazyRouteComponent(() => import('./reboots.tsx'), 'RebootsScreen'),
})
