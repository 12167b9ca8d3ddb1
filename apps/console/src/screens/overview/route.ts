import { createRoute } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'
import { OverviewScreen } from './overview.tsx'

export const overviewRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/',
  validateSearch: (search): { by?: string | undefined } => ({ by: textParam(search['by']) }),
  component: OverviewScreen,
})
