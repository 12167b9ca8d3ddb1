/** The palette and the list of keys. They are loaded at their first use. */
import './overlays.css'
import type { ReactNode } from 'react'
import { Dialog, Heading, Modal, ModalOverlay } from 'react-aria-components'
import { Icon } from '../ui/icon.tsx'
import { Palette } from './palette.tsx'

export type OverlayName = 'palette' | 'keys'

export type OverlayProps = {
  /** Opens another overlay, or closes this one. */
  readonly show: (name: OverlayName | undefined) => void
  readonly paletteKey: string
}

type SheetProps = Pick<OverlayProps, 'show'> & { readonly label: string; readonly children: ReactNode }

const Sheet = ({ show, label, children }: SheetProps) => (
  <ModalOverlay className="sheet-overlay" isOpen isDismissable onOpenChange={() => show(undefined)}>
    <Modal className="sheet">
      <Dialog aria-label={label}>{children}</Dialog>
    </Modal>
  </ModalOverlay>
)

const PaletteSheet = ({ show }: OverlayProps) => (
  <Sheet show={show} label="Find or do">
    <Palette close={() => show(undefined)} showKeys={() => show('keys')} />
  </Sheet>
)

const keyGroups = (paletteKey: string): readonly (readonly [string, readonly (readonly [string, ...string[]])[]])[] => [
  [
    'Everywhere',
    [
      ['Find a unit, machine, application or action', paletteKey],
      ['Filter the list', '/'],
      ['Show these keys', '?'],
      ['Close, or clear the filter or the selection', 'Esc'],
    ],
  ],
  [
    'In a list',
    [
      ['Next row', 'j', '↓'],
      ['Previous row', 'k', '↑'],
      ['First or last row', 'Home', 'End'],
      ['Open the row', 'Enter'],
      ['Select the row', 'x', 'Space'],
      ['Select all that match', paletteKey.replace('K', 'A')],
    ],
  ],
  [
    'Units',
    [
      ['Why is it here, or why does it wait?', 'w'],
      ['Show its log', 'l'],
      ['Unfold or fold a template', '→', '←'],
    ],
  ],
]

const KeysSheet = ({ show, paletteKey }: OverlayProps) => (
  <Sheet show={show} label="Keys">
    <div className="keys">
      <div className="row">
        <Heading slot="title">Keys</Heading>
        <button type="button" className="button quiet end" aria-label="Close" onClick={() => show(undefined)}>
          <Icon name="close" />
        </button>
      </div>
      {keyGroups(paletteKey).map(([title, entries]) => (
        <section key={title}>
          <h3>{title}</h3>
          <dl>
            {entries.map(([text, ...keys]) => (
              <div key={text} className="row">
                <dt>{text}</dt>
                <dd className="row end">
                  {keys.map((key) => (
                    <kbd key={key}>{key}</kbd>
                  ))}
                </dd>
              </div>
            ))}
          </dl>
        </section>
      ))}
    </div>
  </Sheet>
)

export const overlays = { palette: PaletteSheet, keys: KeysSheet }
