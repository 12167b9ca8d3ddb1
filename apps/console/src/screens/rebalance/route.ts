import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { numberParam, rootRoute } from '../../shell/root-route.ts'

export const rebalanceRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/rebalance',
  validateSearch: (search): { moves?: number | undefined } => ({ moves: numberParam(search['moves']) || undefined }),
  component: lazyRouteComponent(() => import('./rebalance.tsx'), 'RebalanceScreen'),
})
