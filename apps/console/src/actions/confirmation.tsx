/** The preview of an action as its confirmation. An action that moves and stops nothing is sent without a dialog. */
import type { Action, ActionResult, ValueOf } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { type FormEvent, useEffect, useState } from 'react'
import { Dialog, Heading, Modal, ModalOverlay } from 'react-aria-components'
import { useClient, useView } from '../data/hooks.ts'
import { Command } from '../ui/command.tsx'
import { Icon } from '../ui/icon.tsx'
import { Callout, ErrorLines } from '../ui/status.tsx'
import { Effects, Moves, Unplaced } from './prediction.tsx'

type Preview = ValueOf<'actionPreview'>

type ConfirmationProps = {
  readonly action: Action
  readonly denial: string | undefined
  readonly onResult: ((result: ActionResult) => void) | undefined
  readonly onClose: () => void
}

export function Confirmation({ action, denial, onResult, onClose }: ConfirmationProps) {
  const client = useClient()
  const { value: preview, error } = useView('actionPreview', action)
  /** The answer that the user has been shown. Only this one can be confirmed. */
  const [seen, setSeen] = useState<Preview>()
  const [typed, setTyped] = useState('')
  if (seen === undefined && preview !== undefined) setSeen(preview)
  const send = (): void => {
    onClose()
    void client.act(action).then(onResult)
  }
  const isHarmless = seen?.needsConfirmation === false
  // biome-ignore lint/correctness/useExhaustiveDependencies: the action is sent once, when the first answer arrives
  useEffect(() => void (isHarmless && send()), [isHarmless])
  if (isHarmless || (preview === undefined && error === undefined)) return undefined

  const hasChanged = preview?.fingerprint !== seen?.fingerprint
  const problems = error ?? [preview?.problem ?? denial].filter((line) => line !== undefined)
  const isNameMissing = preview?.nameToType !== undefined && typed.trim() !== preview.nameToType
  const isBlocked = problems.length > 0 || (isNameMissing && !hasChanged)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    if (isBlocked) return
    if (hasChanged) setSeen(preview)
    else send()
  }
  const isDanger = preview?.nameToType !== undefined
  return (
    <ModalOverlay className="confirm-overlay" isOpen isDismissable onOpenChange={onClose}>
      <Modal className="confirm">
        <Dialog>
          <form onSubmit={submit}>
            <div className="confirm-head">
              <p className="row faint">
                <Icon name="logo" />
                <span className="truncate">{preview?.cluster}</span>
              </p>
              <Heading slot="title">{preview === undefined ? 'There is no preview' : `${preview.title}?`}</Heading>
            </div>
            {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long preview scrolls, also by keyboard */}
            <section className="confirm-body" tabIndex={0} aria-label="Preview">
              {preview !== undefined && preview.problem === undefined && <Answer preview={preview} />}
            </section>
            <div className="confirm-foot">
              {problems.length > 0 && <ErrorLines lines={problems} />}
              {hasChanged && problems.length === 0 && (
                <Callout tone="waiting">
                  <p role="alert">The answer has changed since you opened this. Read it again before you confirm.</p>
                </Callout>
              )}
              {preview && <Command text={preview.command} />}
              {isDanger && (
                <label>
                  <span>
                    Type <b>{preview.nameToType}</b> to confirm
                  </span>
                  <input
                    className="input"
                    autoFocus
                    autoComplete="off"
                    autoCapitalize="off"
                    spellCheck={false}
                    value={typed}
                    onChange={({ target }) => setTyped(target.value)}
                  />
                </label>
              )}
              <div className="row">
                {preview?.q !== undefined && (
                  <Link to="/what-if" search={{ q: preview.q }} className="link" onClick={onClose}>
                    Open in What if
                  </Link>
                )}
                <button type="button" className="button end" onClick={onClose}>
                  {action.kind === 'cancel-reboot' ? 'Go back' : 'Cancel'}
                </button>
                {preview && (
                  <button
                    type="submit"
                    className={hasChanged ? 'button' : isDanger ? 'button danger' : 'button primary'}
                    aria-disabled={isBlocked}
                  >
                    <span className="truncate">{hasChanged ? 'I have read it again' : preview.title}</span>
                  </button>
                )}
              </div>
            </div>
          </form>
        </Dialog>
      </Modal>
    </ModalOverlay>
  )
}

const Answer = ({ preview: { headline, prediction, effects } }: { readonly preview: Preview }) => (
  <>
    <p className="confirm-answer">
      <b>{headline}.</b> {prediction?.detail}
    </p>
    <Effects effects={effects} />
    {prediction && <Unplaced unplaced={prediction.unplaced} hasLinks={false} />}
    {prediction && <Moves moves={prediction.moves} hasLinks={false} />}
  </>
)
