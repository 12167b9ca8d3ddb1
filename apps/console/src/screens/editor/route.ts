import { createRoute, lazyRouteComponent } from '@tanstack/react-router'
import { rootRoute, textParam } from '../../shell/root-route.ts'

export const editorRoute = createRoute({
  getParentRoute: () => rootRoute,
  path: '/editor',
  validateSearch: (search): { unit?: string | undefined } => ({ unit: textParam(search['unit']) }),
  component: lazyRouteComponent(() => import('./editor.tsx'), 'EditorScreen'),
})
