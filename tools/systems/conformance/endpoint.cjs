// Dynalite's suite tests the server in its own folder. This puts another one in that one's place: a server that hands
// every connection on to DYNAMODB_ENDPOINT.
const net = require('node:net')

const { hostname, port } = new URL(process.env.DYNAMODB_ENDPOINT)

function server () {
  const connections = new Set()
  const server = net.createServer((client) => {
    const store = net.connect(port, hostname)
    for (const [from, to] of [[client, store], [store, client]]) {
      connections.add(from)
      from.pipe(to)
      from.on('error', () => to.destroy())
      from.on('close', () => connections.delete(from))
    }
  })
  // The suite waits until a server is closed, and keeps its connections alive.
  const close = server.close.bind(server)
  server.close = (done) => {
    close(done)
    for (const connection of connections) connection.destroy()
    return server
  }
  return server
}

const replaced = require.resolve(process.cwd())
require.cache[replaced] = { id: replaced, filename: replaced, loaded: true, children: [], exports: server }
