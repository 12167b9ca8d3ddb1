import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

/** `selected` holds IDs, as `useSelection` writes them. */
type MachinesSearch = Partial<Record<'q' | 'sort' | 'selected', string | undefined>>

export const machinesRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/machines',
  validateSearch: (search): MachinesSearch => ({
    q: textParam(search['q']),
    sort: textParam(search['sort']),
    selected: textParam(search['selected']),
  }),
  component: lazyRouteComponent(() => import('./machines.tsx'), 'MachinesScreen'),
})
