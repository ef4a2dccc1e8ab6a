// Sends 60 orders, one after another. Bug: idempotence is off, so a retry appends a record again.
const { bug, kafka, ledger, sleep } = require('./service')

async function main() {
  // KafkaJS retries a timeout on the same connection. If that is dead, it must give up sooner than TCP does.
  const producer = kafka.producer({ idempotent: !bug, retry: { retries: 15, maxRetryTime: 2000 } })
  await producer.connect()
  for (let id = 0; id < 60; id++) {
    const key = `customer-${id % 5}`
    ledger('sent', id, key)
    await producer.send({ topic: 'orders', messages: [{ key, value: JSON.stringify({ id, amount: 25 }) }] })
    ledger('acked', id)
    await sleep(200)
  }
  await producer.disconnect()
}
main()
