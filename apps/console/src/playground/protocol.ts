/** The calls from the toolbar to the playground in the worker. They have a channel of their own, beside the session's. */
import type { Control } from './model/controls.ts'
import type { MenuEntry, MenuName } from './model/menus.ts'
import type { ControlResult, PlaygroundState } from './model/playground.ts'

export type PlaygroundCalls = {
  /** `problem` says why the link's scene could not be shown. */
  readonly open: () => Promise<{ readonly state: PlaygroundState; readonly problem: string | undefined }>
  readonly control: (control: Control) => Promise<ControlResult & { readonly state: PlaygroundState }>
  readonly menu: (name: MenuName, filter: string) => Promise<readonly MenuEntry[]>
  /** The fragment of a link to the present state. */
  readonly share: () => Promise<string>
}

type CallMessage = { readonly kind: 'playground'; readonly name: keyof PlaygroundCalls; readonly args: never[] }

/** The page's side. Each call sends a port for its reply. */
export function connectPlayground(worker: Worker): PlaygroundCalls {
  const call =
    <Name extends keyof PlaygroundCalls>(name: Name) =>
    (...args: Parameters<PlaygroundCalls[Name]>) =>
      new Promise<Awaited<ReturnType<PlaygroundCalls[Name]>>>((resolve) => {
        const { port1, port2 } = new MessageChannel()
        port1.onmessage = ({ data }) => {
          port1.close()
          resolve(data)
        }
        worker.postMessage({ kind: 'playground', name, args }, [port2])
      })
  return { open: call('open'), control: call('control'), menu: call('menu'), share: call('share') }
}

/** The worker's side. */
export function servePlayground(calls: Promise<PlaygroundCalls>): void {
  addEventListener('message', async ({ data, ports: [port] }: MessageEvent<CallMessage>) => {
    if (data.kind !== 'playground') return
    const method: (...args: never[]) => unknown = (await calls)[data.name]
    port?.postMessage(await method(...data.args))
  })
}
