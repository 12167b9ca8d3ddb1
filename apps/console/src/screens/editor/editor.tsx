import './editor.css'
import { type Draft, decodeExactText, type QueryOf, type ValueOf } from '@cluster/cluster-view'
import type { EditorView } from '@codemirror/view'
import { getRouteApi, Link } from '@tanstack/react-router'
import { useRef } from 'react'
import { ActionButton } from '../../actions/action-button.tsx'
import { useView } from '../../data/hooks.ts'
import { useDebounced } from '../../data/use-debounced.ts'
import { Headline, Page, SectionHead } from '../../ui/page.tsx'
import { saveFile } from '../../ui/save-file.ts'
import { Callout, ErrorLines, ToneIcon } from '../../ui/status.tsx'
import { TextDiff } from '../../ui/text-diff.tsx'
import { applyFix, CodeEditor, revealFinding } from './code-editor.tsx'
import { useDraft } from './use-draft.ts'

const route = getRouteApi('/editor')
const asideWidth = 400

export function EditorScreen() {
  const { unit } = route.useSearch()
  return <Editor key={unit} unit={unit} />
}

function Editor({ unit }: { readonly unit: string | undefined }) {
  const navigate = route.useNavigate()
  const editor = useRef<EditorView>(null)
  const [work, setWork] = useDraft(unit)
  const settled = useDebounced(work, 120)
  const nameOf = ({ name }: typeof work): string | undefined => unit ?? name
  const { value, error, isPending } = useView('editor', { name: nameOf(settled), isNew: !unit, draft: settled.draft })
  const title = unit === undefined ? 'New unit' : `Edit ${unit}`
  const parent = <Link to="/units">Units</Link>
  if (value === undefined)
    return <Page title={title} parent={parent} command={undefined} error={error} asideWidth={asideWidth} />

  const { findings, conflict, patch } = value
  const isCurrent = settled === work && !isPending
  const initial = decodeExactText(value.initial.text)
  const stored = value.initial.hash === undefined ? undefined : { hash: value.initial.hash, text: initial }
  const draft: Draft = work.draft ?? { text: initial, base: stored }
  // Without changes there is no draft, and the editor follows the cluster.
  const setDraft = (next: Draft): void => setWork({ ...work, draft: next.text === initial ? undefined : next })
  return (
    <Page
      title={title}
      parent={parent}
      command={value.command}
      error={error}
      asideWidth={asideWidth}
      actions={
        <>
          {work.draft && (
            <button type="button" className="button" onClick={() => setWork({})}>
              Discard draft
            </button>
          )}
          {value.verb === undefined ? (
            <button
              type="button"
              className="button primary"
              disabled={!patch || !isCurrent}
              onClick={() => patch && download(patch)}
            >
              Download patch
            </button>
          ) : (
            <ActionButton
              variant="primary"
              action={{ kind: 'submit', unit: value.unit, text: draft.text, baseHash: draft.base?.hash }}
              isDisabled={!value.maySave || value.name !== (nameOf(work) ?? value.name)}
              onResult={({ kind }) => {
                if (kind !== 'accepted') return
                setWork({})
                void navigate({ to: '/units/$name', params: { name: value.unit } })
              }}
            >
              {value.verb}
            </ActionButton>
          )}
        </>
      }
      aside={
        <>
          <SectionHead title="What would happen" />
          {value.obstacle === undefined ? (
            <Effects name={value.unit} text={settled.draft?.text ?? initial} before={stored?.text} />
          ) : (
            <p className="faint">{value.obstacle}</p>
          )}
          {value.diff && (
            <>
              <SectionHead title="Your changes" />
              <TextDiff title={value.path} diff={value.diff} />
            </>
          )}
        </>
      }
    >
      <Headline detail={value.detail}>{value.headline}</Headline>
      {conflict && (
        <div className="editor-conflict">
          <Callout tone="waiting" lines={['It cannot be saved until you decide what becomes of their change.']} />
          {conflict.theirs && <TextDiff title="Their change" diff={conflict.theirs} />}
          <div className="row">
            {conflict.merged && (
              <button
                type="button"
                className="button primary"
                disabled={!isCurrent}
                onClick={() => conflict.merged && setDraft({ text: decodeExactText(conflict.merged), base: stored })}
              >
                Merge it into my draft
              </button>
            )}
            <button type="button" className="button" onClick={() => setDraft({ text: draft.text, base: stored })}>
              Keep only my version
            </button>
          </div>
        </div>
      )}
      {unit === undefined && (
        <label className="row editor-name">
          <b>Name</b>
          <input
            className="input"
            value={nameOf(work) ?? value.name}
            spellCheck={false}
            autoCapitalize="off"
            autoComplete="off"
            onChange={({ target }) => setWork({ ...work, name: target.value })}
          />
        </label>
      )}
      <CodeEditor
        label="Unit file"
        text={draft.text}
        onChange={(text) => setDraft({ ...draft, text })}
        findings={isCurrent ? findings : undefined}
        editor={editor}
      />
      <SectionHead title="Lint" detail={value.lintSummary} />
      {findings.length > 0 && (
        <ul className="list editor-findings">
          {findings.map((finding) => (
            <li key={finding.key}>
              <ToneIcon tone={finding.tone} />
              <div>
                {finding.message}
                <p className="faint">{`${finding.severity}: ${finding.remedy}`}</p>
              </div>
              <button
                type="button"
                className="button quiet"
                onClick={() => isCurrent && revealFinding(editor.current, finding)}
              >
                line {finding.line}
              </button>
              {finding.fix && (
                <button
                  type="button"
                  className="button"
                  aria-label={`Fix: ${finding.fix.title}`}
                  onClick={() => isCurrent && applyFix(editor.current, finding)}
                >
                  Fix
                </button>
              )}
            </li>
          ))}
        </ul>
      )}
    </Page>
  )
}

function Effects(query: QueryOf<'draftEffects'>) {
  const { value = [], error } = useView('draftEffects', query)
  if (error) return <ErrorLines lines={error} />
  return (
    <ul className="editor-effects">
      {value.map(({ tone, text, details = [] }) => (
        <li key={text}>
          <ToneIcon tone={tone} />
          <div>
            {text}
            {details.map((line) => (
              <p key={line}>{line}</p>
            ))}
          </div>
        </li>
      ))}
    </ul>
  )
}

const download = ({ name, text }: NonNullable<ValueOf<'editor'>['patch']>): void =>
  saveFile(name, new Blob([decodeExactText(text)], { type: 'text/x-diff' }))
