import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const namesRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/names',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./names.tsx'), 'NamesScreen'),
})
