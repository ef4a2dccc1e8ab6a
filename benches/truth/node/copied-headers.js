// Enriches each order and passes its headers on. Bug: invoices wait in a buffer while their orders are committed.
const { bug, consume, kafka, work } = require('./service')

async function main() {
  const producer = kafka.producer()
  await producer.connect()
  const buffer = []
  const flush = () => buffer.length && producer.send({ topic: 'invoices', messages: buffer.splice(0) })
  if (bug) setInterval(flush, 5000)
  await consume(async ({ key, value, headers }) => {
    if (value === null) return
    await work()
    buffer.push({ key, value: JSON.stringify({ ...JSON.parse(value), vat: 19 }), headers: { ...headers, source: 'billing' } })
    if (!bug) await flush().catch(() => process.exit(1))
  })
}
main()
