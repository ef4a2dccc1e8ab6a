// Sends an order every 100 ms with an idempotent producer.
import { setTimeout as sleep } from 'node:timers/promises'
import { Producer, stringSerializers } from '@platformatic/kafka'

const producer = new Producer({
  clientId: 'shop',
  bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  serializers: stringSerializers,
  idempotent: true,
})
const results = []
for (let i = 0; i < 20; i++) {
  const result = producer.send({ messages: [{ topic: 'orders', value: `order-${i}` }] })
  results.push(result)
  if (i === 0 || process.argv[2] === 'in-turn') await result
  await sleep(100)
}
await Promise.all(results)
await producer.close()
