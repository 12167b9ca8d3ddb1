import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const whatIfRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/what-if',
  validateSearch: (search): { q?: string | undefined; by?: string | undefined } => ({
    q: textParam(search['q']),
    by: textParam(search['by']),
  }),
  component: lazyRouteComponent(() => import('./what-if.tsx'), 'WhatIfScreen'),
})
