import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'

/** Creates a CA and a server certificate for an IP address in a directory. Returns the paths of the PEM files. */
export function privateCa(directory: string, address = '127.0.0.1') {
  mkdirSync(directory, { recursive: true })
  const request = (args: string): unknown =>
    execFileSync(
      'openssl',
      `req -x509 -nodes -days 30 -newkey ec -pkeyopt ec_paramgen_curve:P-256 ${args}`.split(' '),
      {
        cwd: directory,
        stdio: 'pipe',
      },
    )
  request('-subj /CN=homelab-ca -keyout ca.key -out ca.pem')
  request(
    `-subj /CN=server -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:${address} -keyout server.key -out server.pem`,
  )
  return {
    caFile: join(directory, 'ca.pem'),
    certFile: join(directory, 'server.pem'),
    keyFile: join(directory, 'server.key'),
  }
}
