/** The screens by address. Addresses are in the fragment, so that the playground works from any folder of static files. */
import {
  createHashHistory,
  createRootRoute,
  createRoute,
  createRouter,
  lazyRouteComponent,
  type RouteComponent,
} from '@tanstack/react-router'
import { logParams } from './screens/logs/log-search.ts'
import { OverviewScreen } from './screens/overview/overview.tsx'
import { NotFoundScreen } from './shell/not-found.tsx'
import { ScreenError } from './shell/reload-offer.tsx'
import { flagParam, numberParam, textParam } from './shell/search-params.ts'
import { Shell } from './shell/shell.tsx'

const rootRoute = createRootRoute({ component: Shell, notFoundComponent: NotFoundScreen })

/** The route of a screen. `parsers` has a function for each of its search parameters. */
function screen<Path extends string, Search extends object>(
  path: Path,
  parsers: { readonly [Key in keyof Search]: (value: unknown) => Search[Key] },
  component: RouteComponent,
) {
  const entries = Object.entries<(value: unknown) => unknown>(parsers)
  const validateSearch = (search: Record<string, unknown>) =>
    Object.fromEntries(entries.map(([key, parse]) => [key, parse(search[key])])) as Partial<Search>
  return createRoute({ getParentRoute: () => rootRoute, path, validateSearch, component })
}

const routes = [
  screen('/', { by: textParam }, OverviewScreen),
  screen(
    '/applications',
    {},
    lazyRouteComponent(() => import('./screens/applications/applications.tsx'), 'ApplicationsScreen'),
  ),
  screen(
    '/applications/$name',
    { tab: textParam, revision: numberParam, failed: textParam, ...logParams },
    lazyRouteComponent(() => import('./screens/application/application.tsx'), 'ApplicationScreen'),
  ),
  // `selected` and `toggled` are names, separated by commas.
  screen(
    '/units',
    { q: textParam, sort: textParam, selected: textParam, toggled: textParam },
    lazyRouteComponent(() => import('./screens/units/units.tsx'), 'UnitsScreen'),
  ),
  // `machine` filters the machines of Why, and is the ID of the log's machine in Log.
  screen(
    '/units/$name',
    { tab: textParam, revision: numberParam, ...logParams },
    lazyRouteComponent(() => import('./screens/unit/unit.tsx'), 'UnitScreen'),
  ),
  screen(
    '/editor',
    { unit: textParam },
    lazyRouteComponent(() => import('./screens/editor/editor.tsx'), 'EditorScreen'),
  ),
  // `selected` holds IDs, as `useSelection` writes them.
  screen(
    '/machines',
    { q: textParam, sort: textParam, selected: textParam },
    lazyRouteComponent(() => import('./screens/machines/machines.tsx'), 'MachinesScreen'),
  ),
  screen(
    '/machines/$id',
    { tab: textParam },
    lazyRouteComponent(() => import('./screens/machine/machine.tsx'), 'MachineScreen'),
  ),
  screen(
    '/logs',
    { name: textParam, ...logParams },
    lazyRouteComponent(() => import('./screens/logs/logs.tsx'), 'LogsScreen'),
  ),
  screen(
    '/usage',
    { of: textParam, name: textParam, sort: textParam },
    lazyRouteComponent(() => import('./screens/usage/usage.tsx'), 'UsageScreen'),
  ),
  screen(
    '/names',
    { q: textParam },
    lazyRouteComponent(() => import('./screens/names/names.tsx'), 'NamesScreen'),
  ),
  screen(
    '/secrets',
    { q: textParam },
    lazyRouteComponent(() => import('./screens/secrets/secrets.tsx'), 'SecretsScreen'),
  ),
  screen(
    '/reboots',
    {},
    lazyRouteComponent(() => import('./screens/reboots/reboots.tsx'), 'RebootsScreen'),
  ),
  screen(
    '/rebalance',
    { moves: (value) => numberParam(value) || undefined },
    lazyRouteComponent(() => import('./screens/rebalance/rebalance.tsx'), 'RebalanceScreen'),
  ),
  screen(
    '/what-if',
    { q: textParam, by: textParam },
    lazyRouteComponent(() => import('./screens/what-if/what-if.tsx'), 'WhatIfScreen'),
  ),
  screen(
    '/events',
    {
      q: textParam,
      unit: textParam,
      application: textParam,
      machine: textParam,
      problems: flagParam,
      until: numberParam,
      skip: numberParam,
    },
    lazyRouteComponent(() => import('./screens/events/events.tsx'), 'EventsScreen'),
  ),
  screen(
    '/store',
    {},
    lazyRouteComponent(() => import('./screens/store/store.tsx'), 'StoreScreen'),
  ),
  screen(
    '/access',
    { q: textParam },
    lazyRouteComponent(() => import('./screens/access/access.tsx'), 'AccessScreen'),
  ),
]

const routeTree = rootRoute.addChildren(routes)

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
