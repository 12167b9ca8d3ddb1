import { useEffect, useState } from 'react'
import { Icon } from './icon.tsx'

/** Copies text to the clipboard. `isCopied` is true for a moment afterwards. */
export function useCopy() {
  const [isCopied, setIsCopied] = useState(false)
  useEffect(() => {
    const timer = isCopied ? setTimeout(() => setIsCopied(false), 1500) : undefined
    return () => clearTimeout(timer)
  }, [isCopied])
  // Without permission for the clipboard, the text can still be selected.
  const copy = (text: string) =>
    navigator.clipboard?.writeText(text).then(
      () => setIsCopied(true),
      () => undefined,
    )
  return { isCopied, copy }
}

/** A command line with a button that copies it. */
export function Command({ text }: { readonly text: string }) {
  const { isCopied, copy } = useCopy()
  return (
    <div className="command">
      <code>{text}</code>
      <button
        type="button"
        className="button quiet"
        aria-label={isCopied ? 'Copied' : 'Copy the command'}
        onClick={() => copy(text)}
      >
        <Icon name={isCopied ? 'check' : 'copy'} />
      </button>
    </div>
  )
}
