import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const eventsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/events',
  validateSearch: (search): { q?: string | undefined } => ({ q: textParam(search['q']) }),
  component: lazyRouteComponent(() => import('./events.tsx'), 'EventsScreen'),
})
