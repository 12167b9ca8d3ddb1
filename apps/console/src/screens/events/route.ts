import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { numberParam, rootRoute, textParam } from '../../shell/root-route.ts'

type EventsSearch = Partial<
  Record<'q' | 'unit' | 'application' | 'machine', string | undefined> &
    Record<'until' | 'skip', number | undefined> & { problems: true | undefined }
>

export const eventsRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/events',
  validateSearch: (search): EventsSearch => ({
    q: textParam(search['q']),
    unit: textParam(search['unit']),
    application: textParam(search['application']),
    machine: textParam(search['machine']),
    problems: search['problems'] === true || undefined,
    until: numberParam(search['until']),
    skip: numberParam(search['skip']),
  }),
  component: lazyRouteComponent(() => import('./events.tsx'), 'EventsScreen'),
})
