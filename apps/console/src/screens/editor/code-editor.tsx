/** CodeMirror for unit files. Tab is not bound, so it moves the focus on as everywhere else. */
import { decodeExactText, type ValueOf } from '@cluster/cluster-view'
import { formatCodePoint } from '@cluster/prelude'
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { lintKeymap, setDiagnostics } from '@codemirror/lint'
import { Annotation, EditorState, Transaction } from '@codemirror/state'
import {
  Decoration,
  EditorView,
  highlightActiveLine,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  MatchDecorator,
  ViewPlugin,
} from '@codemirror/view'
import { type RefObject, useEffect, useEffectEvent, useLayoutEffect, useRef } from 'react'

export type Finding = ValueOf<'editor'>['findings'][number]

type CodeEditorProps = {
  readonly label: string
  readonly text: string
  readonly onChange: (text: string) => void
  /** `undefined` while those of the present text are not known; the marks then move with the text. */
  readonly findings: readonly Finding[] | undefined
  readonly editor: RefObject<EditorView | null>
}

/** Marks a change that comes from the `text` property. */
const fromOutside = Annotation.define<true>()

export function CodeEditor({ label, text, onChange, findings, editor }: CodeEditorProps) {
  const parent = useRef<HTMLDivElement>(null)
  const report = useEffectEvent(onChange)
  const create = useEffectEvent(
    () =>
      new EditorView({
        doc: text,
        extensions: [
          extensions(label),
          EditorView.updateListener.of(({ docChanged, transactions, state }) => {
            if (docChanged && !transactions.some((each) => each.annotation(fromOutside))) report(state.sliceDoc())
          }),
        ],
      }),
  )
  useEffect(() => {
    const view = create()
    parent.current?.append(view.dom)
    editor.current = view
    return () => view.destroy()
  }, [editor])
  // A passive effect could run after the next key press, and would take that back.
  useLayoutEffect(() => {
    const view = editor.current
    if (view === null || view.state.sliceDoc() === text) return
    // Undoing it would silently take back the change of another person.
    const annotations = [fromOutside.of(true), Transaction.addToHistory.of(false)]
    view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: text }, annotations })
  }, [editor, text])
  useEffect(() => {
    const view = editor.current
    if (view === null || findings === undefined) return
    const diagnostics = findings.map(({ from, to, severity, message, remedy }) => ({
      from,
      to,
      severity,
      message: `${message}; ${remedy}`,
    }))
    view.dispatch(
      setDiagnostics(
        view.state,
        diagnostics.filter(({ to }) => to <= view.state.doc.length),
      ),
    )
  }, [editor, findings])
  return <div ref={parent} className="code-editor" />
}

/** Moves the cursor to a finding. */
export function revealFinding(view: EditorView | null, { from, to }: Finding): void {
  view?.dispatch({ selection: { anchor: from, head: to }, scrollIntoView: true })
  view?.focus()
}

/** Applies the fix of a finding, as a change that can be undone. */
export function applyFix(view: EditorView | null, { fix }: Finding): void {
  view?.dispatch({ changes: fix?.edits.map((edit) => ({ ...edit, insert: decodeExactText(edit.insert) })) ?? [] })
  view?.focus()
}

function extensions(label: string) {
  const meta = document.querySelector<HTMLMetaElement>('meta[property=csp-nonce]')
  return [
    EditorView.cspNonce.of(meta?.nonce || meta?.content || ''),
    EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
    EditorView.lineWrapping,
    // A stored CR stays as it is, and is shown like other control characters. Pasted lines lose theirs.
    EditorState.lineSeparator.of('\n'),
    EditorView.clipboardInputFilter.of((pasted) => pasted.replaceAll('\r\n', '\n')),
    highlightSpecialChars({
      addSpecialChars: /[\u202a-\u202c\u2068]/,
      render: (code) =>
        Object.assign(document.createElement('span'), {
          className: 'cm-specialChar',
          textContent: `<${formatCodePoint(String.fromCodePoint(code))}>`,
        }),
    }),
    lineNumbers(),
    highlightActiveLine(),
    history(),
    keymap.of([...defaultKeymap, ...historyKeymap, ...lintKeymap.filter(({ key }) => key === 'F8')]),
    highlighting,
  ]
}

const tokenKinds = ['comment', 'section', 'key', 'variable'] as const
const tokens = new MatchDecorator({
  regexp: /(^\s*[#;].*)|(^\s*\[.*\]\s*$)|(^[\w.-]+\s*=)|(%[a-zA-Z%]|\$\{\w+\}|\$\w+)/g,
  decoration: (match) => Decoration.mark({ class: `token-${tokenKinds[match.slice(1).findIndex(Boolean)]}` }),
})
const highlighting = ViewPlugin.define(
  (view) => ({
    decorations: tokens.createDeco(view),
    update(update) {
      this.decorations = tokens.updateDeco(update, this.decorations)
    },
  }),
  { decorations: ({ decorations }) => decorations },
)
