/** The app, on any worker that speaks the protocol of `data/protocol.ts`. */
import './ui/base.css'
import { RouterProvider } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { createRoot } from 'react-dom/client'
import type { WorkerClient } from './data/client.ts'
import { ClientContext } from './data/hooks.ts'
import { createAppRouter } from './router.ts'
import { ToolbarContext } from './shell/shell.tsx'
import { restoreTheme } from './shell/theme.ts'

type AppOptions = {
  readonly client: WorkerClient
  /** Shown above every screen: the controls of the playground. */
  readonly toolbar?: ReactNode
}

export function renderApp({ client, toolbar }: AppOptions): void {
  restoreTheme()
  createRoot(document.getElementById('root') ?? document.body).render(
    <ClientContext value={client}>
      <ToolbarContext value={toolbar}>
        <RouterProvider router={createAppRouter()} />
      </ToolbarContext>
    </ClientContext>,
  )
}
