/** The screens by address. Addresses are in the fragment, so that the playground works from any folder of static files. */
import { createHashHistory, createRouter } from '@tanstack/react-router'
import { accessRoute } from './screens/access/route.ts'
import { applicationRoute } from './screens/application/route.ts'
import { applicationsRoute } from './screens/applications/route.ts'
import { editorRoute } from './screens/editor/route.ts'
import { eventsRoute } from './screens/events/route.ts'
import { machineRoute } from './screens/machine/route.ts'
import { machinesRoute } from './screens/machines/route.ts'
import { namesRoute } from './screens/names/route.ts'
import { overviewRoute } from './screens/overview/route.ts'
import { rebalanceRoute } from './screens/rebalance/route.ts'
import { rebootsRoute } from './screens/reboots/route.ts'
import { secretsRoute } from './screens/secrets/route.ts'
import { storeRoute } from './screens/store/route.ts'
import { unitRoute } from './screens/unit/route.ts'
import { unitsRoute } from './screens/units/route.ts'
import { whatIfRoute } from './screens/what-if/route.ts'
import { ScreenError } from './shell/reload-offer.tsx'
import { rootRoute } from './shell/root-route.ts'

const routeTree = rootRoute.addChildren([
  overviewRoute,
  applicationsRoute,
  applicationRoute,
  unitsRoute,
  unitRoute,
  editorRoute,
  machinesRoute,
  machineRoute,
  namesRoute,
  secretsRoute,
  rebootsRoute,
  rebalanceRoute,
  whatIfRoute,
  eventsRoute,
  storeRoute,
  accessRoute,
])

export const createAppRouter = () =>
  createRouter({
    routeTree,
    history: createHashHistory(),
    pathParamsAllowedCharacters: ['@', ':'],
    defaultPreload: 'intent',
    defaultErrorComponent: ScreenError,
  })

declare module '@tanstack/react-router' {
  interface Register {
    router: ReturnType<typeof createAppRouter>
  }
}
