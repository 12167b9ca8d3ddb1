/** One square for each machine, on a canvas. The list of machines has the same facts for keyboards and screen readers. */
import type { MapGroup, MapMark, MapSquare } from '@cluster/cluster-view'
import { useNavigate } from '@tanstack/react-router'
import { type MouseEvent, useEffect, useLayoutEffect, useRef, useState } from 'react'
import { useTheme } from '../shell/theme.ts'

const square = 'M2.5 0h7Q12 0 12 2.5v7Q12 12 9.5 12h-7Q0 12 0 9.5v-7Q0 0 2.5 0z'
const disc = 'M0 6a6 6 0 1 0 12 0A6 6 0 1 0 0 6z'
const hole = 'M2.2 6a3.8 3.8 0 1 0 7.6 0a3.8 3.8 0 1 0-7.6 0z'

/** Shapes on a grid of 12, filled by the even-odd rule, and the custom properties that hold their colours. */
const marks: Readonly<Record<MapMark, readonly [path: string, colour: string]>> = {
  ok: [square, '--map-ok'],
  failed: ['M6 -.5L12.5 6L6 12.5L-.5 6z', '--map-failed'],
  waiting: ['M6 0L12.5 11.5H-.5z', '--amber-fill'],
  progress: [disc, '--solid'],
  lost: [`${disc}${hole}`, '--map-failed'],
  cordoned: [`${square}M1.5 1.5v9h9v-9z`, '--faint'],
  gains: [`${square}M5.2 2.5h1.6v2.7h2.7v1.6H6.8v2.7H5.2V6.8H2.5V5.2h2.7z`, '--map-gains'],
}

const gap = 3

export const MarkIcon = ({ mark }: { readonly mark: MapMark }) => (
  <svg viewBox="-1 -1 14 14" width="12" height="12" aria-hidden="true">
    <path d={marks[mark][0]} fillRule="evenodd" style={{ fill: `var(${marks[mark][1]})` }} />
  </svg>
)

/** `pitchMin` is the least distance in pixels from one square to the next. */
type SquaresProps = { readonly group: MapGroup<MapSquare>; readonly pitchMin: number }

export function Squares({ group: { title, detail, machines }, pitchMin }: SquaresProps) {
  const canvas = useRef<HTMLCanvasElement>(null)
  const navigate = useNavigate()
  const [width, setWidth] = useState(0)
  const [hoveredIndex, setHoveredIndex] = useState(-1)
  const columns = Math.max(1, Math.floor((width + gap) / pitchMin))
  const pitch = (width + gap) / columns
  const height = Math.max(0, Math.ceil(machines.length / columns) * pitch - gap)
  const chosenTheme = useTheme()
  const drawn = machines.map(({ mark }) => mark).join()

  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0))
    if (canvas.current !== null) observer.observe(canvas.current)
    return () => observer.disconnect()
  }, [])
  // biome-ignore lint/correctness/useExhaustiveDependencies: `drawn` holds all that the picture takes from `machines`
  useEffect(() => {
    const redraw = () => canvas.current && draw(canvas.current, machines, { width, height, columns, pitch })
    const theme = matchMedia('(prefers-color-scheme: dark)')
    redraw()
    theme.addEventListener('change', redraw)
    return () => theme.removeEventListener('change', redraw)
  }, [drawn, width, height, columns, pitch, chosenTheme])

  const indexAt = ({ nativeEvent: { offsetX, offsetY } }: MouseEvent): number =>
    Math.floor(offsetY / pitch) * columns + Math.min(columns - 1, Math.floor(offsetX / pitch))
  const hovered = machines[hoveredIndex]
  const [left, top] = [(hoveredIndex % columns) * pitch, Math.floor(hoveredIndex / columns) * pitch]
  return (
    <div className="map-squares" role="img" aria-label={`${title || 'All machines'}: ${detail}`}>
      <canvas
        ref={canvas}
        style={{ height, cursor: hovered && 'pointer' }}
        onPointerMove={(event) => setHoveredIndex(indexAt(event))}
        onPointerLeave={() => setHoveredIndex(-1)}
        onClick={(event) => {
          const id = machines[indexAt(event)]?.id
          if (id !== undefined) void navigate({ to: '/machines/$id', params: { id } })
        }}
      />
      {hovered && (
        <div className="map-cursor" style={{ left, top, width: pitch - gap, height: pitch - gap }}>
          <div className="map-tip" data-side={left > width / 2 ? 'left' : 'right'}>
            <b>{hovered.label}</b>
            {hovered.summary}
          </div>
        </div>
      )}
    </div>
  )
}

type Grid = Readonly<Record<'width' | 'height' | 'columns' | 'pitch', number>>

function draw(
  canvas: HTMLCanvasElement,
  machines: readonly MapSquare[],
  { width, height, columns, pitch }: Grid,
): void {
  const context = canvas.getContext('2d')
  if (context === null || width === 0) return
  const ratio = devicePixelRatio
  canvas.width = Math.round(width * ratio)
  canvas.height = Math.round(height * ratio)
  const scale = ((pitch - gap) / 12) * ratio
  for (const mark of new Set(machines.map((machine) => machine.mark))) {
    const [outline, colour] = marks[mark]
    // A canvas understands neither custom properties nor `light-dark()`, so the browser resolves the colour.
    canvas.style.color = `var(${colour})`
    context.fillStyle = getComputedStyle(canvas).color
    const path = new Path2D(outline)
    machines.forEach((machine, index) => {
      if (machine.mark !== mark) return
      const [x, y] = [(index % columns) * pitch * ratio, Math.floor(index / columns) * pitch * ratio]
      context.setTransform(scale, 0, 0, scale, Math.round(x), Math.round(y))
      context.fill(path, 'evenodd')
    })
  }
}
