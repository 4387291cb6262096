// When Slipway is a dependency of a project, npm hoists the optional Node runtime and links it as
// node_modules/.bin/node, where it would replace the user's Node in all of that project's scripts. The launcher does not
// need the link, so remove it unless the project declares that runtime itself, as a checkout does.
const { realpathSync, unlinkSync } = require('node:fs')
const path = require('node:path')

try {
  const name = `node-${process.platform}-${process.arch}`
  const runtime = require.resolve(`${name}/bin/node`)
  const project = path.join(runtime, '../../../..')
  const link = path.join(project, 'node_modules/.bin/node')
  const { dependencies, devDependencies, optionalDependencies } = require(path.join(project, 'package.json'))
  const declared = { ...dependencies, ...devDependencies, ...optionalDependencies }
  if (!(name in declared) && realpathSync(link) === runtime) unlinkSync(link)
} catch (error) {
  // No runtime or no link: nothing to remove.
  if (error.code !== 'MODULE_NOT_FOUND' && error.code !== 'ENOENT') throw error
}
