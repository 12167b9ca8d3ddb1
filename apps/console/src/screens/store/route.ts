import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute } from '../../shell/root-route.ts'

export const storeRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/store',
  component: lazyRouteComponent(() => import('./store.tsx'), 'StoreScreen'),
})
