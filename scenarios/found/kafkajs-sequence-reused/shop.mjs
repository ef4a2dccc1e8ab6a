// Sends two orders at once with an idempotent producer.
import { Kafka } from 'kafkajs'

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') })
const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })

async function send(value) {
  await producer.send({ topic: 'orders', messages: [{ value }] })
  console.log(`confirmed ${value}`)
}

await producer.connect()
await send('order-0')
if (process.argv[2] === 'in-turn') {
  await send('order-1')
  await send('order-2')
} else {
  await Promise.all([send('order-1'), send('order-2')])
}
await producer.disconnect()
process.exit(0)
