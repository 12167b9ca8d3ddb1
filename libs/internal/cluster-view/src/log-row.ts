/** A line of a log as a screen shows it: spans of text with a colour from a fixed palette. Pure. */
import type { MergedLogLine } from '@cluster/fleet-api'
import { escapeControlCharacters } from '@cluster/prelude'
import Anser from 'anser'
import { shortUnitName } from './text.ts'

/** In the order of their hues, 60° apart. Black, white and grey become the colour of the text. */
const colours = ['red', 'yellow', 'green', 'cyan', 'blue', 'magenta'] as const

export type LogSpan = {
  readonly text: string
  readonly colour?: (typeof colours)[number] | undefined
  readonly weight?: 'bold' | 'dim' | undefined
}

export type LogRow =
  | {
      readonly kind: 'line'
      readonly timeMs: number
      readonly level: 'error' | 'warning' | 'info'
      readonly unit: string
      readonly machine: string
      readonly program: string | undefined
      /** The line is about the unit, from systemd or the supervisor. */
      readonly isFromManager: boolean
      readonly spans: readonly LogSpan[]
      /** How many characters are cut off at its end. */
      readonly omitted: number
    }
  /** A note of the console, such as that lines are missing. */
  | { readonly kind: 'marker'; readonly text: string }

/** The limits of one row, which bound the work of a browser for it. */
const rowLimits = { length: 8192, spans: 100 } as const

/** A hyperlink or a window title, with its terminator. Only the text around it is shown. */
const operatingSystemCommand = /\u001b\][^\u0007\u001b]*(?:\u0007|\u001b\\)/g

/** Anser would drop the text from such a start to the next line. */
const brokenSequence = /\u001b\[(?![!<-?]*[\d;]*[ -,]*[@-~])/g

/** @param machine the label of the line's machine */
export function toLogRow({ timeMs, unit, message, priority = 6, program }: MergedLogLine, machine: string): LogRow {
  return {
    kind: 'line',
    timeMs,
    level: priority <= 3 ? 'error' : priority === 4 ? 'warning' : 'info',
    unit: shortUnitName(unit),
    machine,
    program,
    isFromManager: program === 'systemd' || program === 'supervisor',
    spans: toSpans(message.slice(0, rowLimits.length).replace(/\r(?=\n|$)/g, '')),
    omitted: Math.max(0, message.length - rowLimits.length),
  }
}

/** Colours and weights apply, and other control sequences are dropped. The session escapes what remains. */
function toSpans(text: string): readonly LogSpan[] {
  if (!text.includes('\u001b')) return [{ text }]
  const plain = text.replace(operatingSystemCommand, '').replace(brokenSequence, escapeControlCharacters)
  const parts = Anser.ansiToJson(plain, { remove_empty: true })
  const spans = parts.slice(0, rowLimits.spans).map(({ content, fg, bg, decorations }) => ({
    text: content,
    // A background could hide the text, so its colour goes to the text.
    colour: nearestColour(bg) ?? nearestColour(fg),
    weight: (['bold', 'dim'] as const).find((weight) => decorations.includes(weight)),
  }))
  const rest = parts.slice(rowLimits.spans).map(({ content }) => content)
  return rest.length === 0 ? spans : [...spans, { text: rest.join('') }]
}

/** A program cannot know the theme, so `R, G, B` becomes the nearest colour of the palette, which has contrast in both. */
function nearestColour(rgb: string | null): LogSpan['colour'] {
  const [red = 0, green = 0, blue = 0] = rgb?.split(',').map(Number) ?? []
  if (Math.max(red, green, blue) - Math.min(red, green, blue) < 40) return undefined
  const hue = Math.atan2(Math.sqrt(3) * (green - blue), 2 * red - green - blue)
  return colours.at(Math.round((3 * hue) / Math.PI))
}
