// ioredis: doc.go describes what a client program does.
const { Redis, Cluster } = require('ioredis')

function connect (mode, addresses) {
  const nodes = addresses.map(a => ({ host: a.split(':')[0], port: Number(a.split(':')[1]) }))
  switch (mode) {
    case 'sentinel': return new Redis({ sentinels: nodes, name: 'redoubt' })
    case 'cluster': return new Cluster(nodes)
  }
  return new Redis(nodes[0])
}

async function send (client, line) {
  const [how, list] = line.split(':')
  const commands = list.split(',').map(text => text.split(' '))
  if (how === 'command') {
    return client.call(...commands[0])
  }
  const pipeline = how === 'transaction' ? client.multi() : client.pipeline()
  for (const [name, ...args] of commands) {
    pipeline[name.toLowerCase()](...args)
  }
  const failed = (await pipeline.exec()).find(([error]) => error)
  return failed?.[0].message
}

async function pipelines (client) {
  client.on('error', () => {})
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    console.log(await send(client, line).catch(e => e.message))
  }
}

async function main ([mode, key, ...addresses]) {
  if (mode === 'version') {
    console.log('ioredis', require('ioredis/package.json').version)
    return
  }
  if (mode === 'pipelines') {
    return pipelines(connect(key, addresses))
  }
  const client = connect(mode, addresses)
  client.on('error', () => {}) // errors of commands are printed below
  for (;;) {
    try {
      console.log(String(await client.incr(key)))
    } catch (e) {
      console.log('-', e.constructor.name, e.message)
    }
    await new Promise(resolve => setTimeout(resolve, 10))
  }
}

main(process.argv.slice(2))
