import './long-name.css'

const [lengthMin, tailLength] = [20, 8]

/** A name that loses its middle if there is too little room, because similar names differ at their ends. */
export const LongName = ({ name }: { readonly name: string }) =>
  name.length < lengthMin ? (
    name
  ) : (
    <span className="long-name" title={name}>
      <span className="long-name-whole">{name}</span>
      <span aria-hidden className="truncate" data-text={name.slice(0, -tailLength)} />
      <span aria-hidden data-text={name.slice(-tailLength)} />
    </span>
  )
