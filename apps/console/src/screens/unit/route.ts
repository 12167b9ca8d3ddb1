import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { numberParam, rootRoute, textParam } from '../../shell/root-route.ts'

/** `machine` filters the machines of Why, and is the ID of the log's machine in Log. */
type UnitSearch = { tab?: string | undefined; machine?: string | undefined; revision?: number | undefined }

export const unitRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/units/$name',
  validateSearch: (search): UnitSearch => ({
    tab: textParam(search['tab']),
    machine: textParam(search['machine']),
    revision: numberParam(search['revision']),
  }),
  component: lazyRouteComponent(() => import('./unit.tsx'), 'UnitScreen'),
})
