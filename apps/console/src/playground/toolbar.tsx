/** The controls of the playground, above every screen. */
import './toolbar.css'
import { useNavigate } from '@tanstack/react-router'
import { useEffect, useState } from 'react'
import { Icon } from '../ui/icon.tsx'
import { Segmented } from '../ui/segmented.tsx'
import { FilePicker } from './file-picker.tsx'
import { ControlMenu, SceneMenu } from './menus.tsx'
import type { Control } from './model/controls.ts'
import type { ControlResult, PlaygroundState } from './model/playground.ts'
import type { PlaygroundCalls } from './protocol.ts'

const speeds = [
  ['0', 'Pause'],
  ['1', '1×'],
  ['5', '5×'],
  ['20', '20×'],
] as const

export function Toolbar({ playground }: { readonly playground: PlaygroundCalls }) {
  const navigate = useNavigate()
  const [state, setState] = useState<PlaygroundState>()
  const [result, setResult] = useState<ControlResult>()
  useEffect(() => {
    void playground.open().then(({ state, problem }) => {
      setState(state)
      if (problem !== undefined) setResult({ isDone: false, lines: [problem] })
    })
  }, [playground])
  useEffect(() => {
    const timer = result?.isDone ? setTimeout(() => setResult(undefined), 5000) : undefined
    return () => clearTimeout(timer)
  }, [result])

  async function control(asked: Control): Promise<void> {
    const { state, ...result } = await playground.control(asked)
    setState(state)
    setResult(result)
    if (result.application !== undefined)
      await navigate({ to: '/applications/$name', params: { name: result.application } })
  }
  async function share(): Promise<void> {
    const to = new URLSearchParams({ to: location.hash.slice(1) })
    const link = new URL(`#${await playground.share()}&${to}`, location.href).href
    try {
      await navigator.clipboard.writeText(link)
      setResult({ isDone: true, lines: ['The link is copied. It replays all that you did here, with your files.'] })
    } catch {
      setResult({ isDone: false, lines: ['The browser denies the clipboard. Copy this link:', link] })
    }
  }
  const menu = { playground, onControl: control }
  return (
    <section className="toolbar" aria-label="Playground">
      <div className="toolbar-controls">
        <b className="toolbar-mark" title="A simulated cluster in this tab. Nothing leaves your browser.">
          Playground
        </b>
        {state === undefined ? (
          <span className="soft">Starting the machines in this tab…</span>
        ) : (
          <>
            <SceneMenu state={state} />
            <Segmented
              label="Speed"
              options={speeds}
              value={speeds.find(([speed]) => Number(speed) === state.speed)?.[0]}
              onChange={(speed) => control({ kind: 'speed', speed: Number(speed) })}
            />
            <hr />
            <ControlMenu {...menu} name="power" title="Power" isLong />
            <ControlMenu {...menu} name="network" title="Network" isLong />
            <ControlMenu {...menu} name="crash" title="Crash a unit" isLong />
            <ControlMenu {...menu} name="store" title="Store" />
            <ControlMenu {...menu} name="roll-out" title="Roll out" />
            <ControlMenu {...menu} name="add-machine" title="Add a machine" />
            <span className="end" />
            <FilePicker onControl={control} onProblem={(line) => setResult({ isDone: false, lines: [line] })} />
            <button type="button" className="button" onClick={share}>
              <Icon name="copy" />
              Share
            </button>
          </>
        )}
      </div>
      {state !== undefined && state.repairs.length > 0 && (
        <ul className="toolbar-faults" aria-label="Faults">
          {state.repairs.map(({ label, detail, control: repair }) => (
            <li key={label}>
              <Icon name="waiting" tone="waiting" />
              <span className="truncate">{detail}</span>
              <button type="button" className="link" onClick={() => control(repair)}>
                {label}
              </button>
            </li>
          ))}
        </ul>
      )}
      <div role="status">
        {result !== undefined && result.lines.length > 0 && (
          <div className="toolbar-result">
            <Icon name={result.isDone ? 'ok' : 'failed'} tone={result.isDone ? 'ok' : 'failed'} />
            <p>{result.lines.join('\n')}</p>
            <button type="button" className="button quiet" aria-label="Dismiss" onClick={() => setResult(undefined)}>
              <Icon name="close" />
            </button>
          </div>
        )}
      </div>
    </section>
  )
}
