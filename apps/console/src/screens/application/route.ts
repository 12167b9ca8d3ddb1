import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute } from '../../shell/root-route.ts'

export const applicationRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/applications/$name',
  component: lazyRouteComponent(() => import('./application.tsx'), 'ApplicationScreen'),
})
