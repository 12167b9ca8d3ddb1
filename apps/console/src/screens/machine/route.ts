import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute } from '../../shell/root-route.ts'

export const machineRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/machines/$id',
  component: lazyRouteComponent(() => import('./machine.tsx'), 'MachineScreen'),
})
