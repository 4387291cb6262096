// Plain JavaScript, so that an old Node can print which version is required. The tour itself is TypeScript.
const [major = 0] = process.versions.node.split('.').map(Number)
if (major < 24) {
  process.stderr.write(
    `The tour needs Node 24 or newer; this is ${process.version}.\nOn Linux, run \`npm ci\` first, which installs it. On other systems, install Node 24.\n`,
  )
  process.exit(1)
}
await import('./main.ts')
