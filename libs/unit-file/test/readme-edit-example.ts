import { addValue, getValue, parseUnitFile, removeValue, renderUnitFile, setValue } from '@cluster/unit-file'

let file = parseUnitFile('[Service]\n# Keep this comment\nExecStart=/usr/bin/web\nRestart=no\nNice=5\n')
console.log(getValue(file, 'Service', 'Restart'))
file = setValue(file, 'Service', 'Restart', 'always')
file = addValue(file, 'Service', 'Environment', 'PORT=80')
file = removeValue(file, 'Service', 'Nice')
console.log(renderUnitFile(file).trimEnd())
