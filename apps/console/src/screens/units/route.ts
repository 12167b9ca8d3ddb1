import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

/** `selected` and `toggled` are names, separated by commas. */
type UnitsSearch = { [Key in 'q' | 'sort' | 'selected' | 'toggled']?: string | undefined }

export const unitsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/units',
  validateSearch: (search): UnitsSearch => ({
    q: textParam(search['q']),
    sort: textParam(search['sort']),
    selected: textParam(search['selected']),
    toggled: textParam(search['toggled']),
  }),
  component: lazyRouteComponent(() => import('./units.tsx'), 'UnitsScreen'),
})
