/** The whole table of routes, for the server and the OpenAPI document. */
import { lazyRoutes } from './lazy-routes.ts'
import { eagerRoutes } from './routes.ts'

export const routes = { ...eagerRoutes, ...lazyRoutes }

export type Routes = typeof routes
export type RouteName = keyof Routes
