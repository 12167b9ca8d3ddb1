import { addValue, escapeLiteralValue, parseUnitFile, removeValue, renderUnitFile } from '@cluster/unit-file'

const unit = parseUnitFile('[Service]\n# Keep this comment\nExecStart=/usr/bin/web\nNice=5\n')
const motto = escapeLiteralValue('Service', 'Environment', 'MOTTO=100% up')
const added = addValue(unit, 'Service', 'Environment', motto)
console.log(renderUnitFile(removeValue(added, 'Service', 'Nice')))
