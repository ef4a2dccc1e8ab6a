// Sends ten orders with a producer that is configured to wait for all in-sync replicas.
import { ProduceAcks, Producer, stringSerializers } from '@platformatic/kafka'

const producer = new Producer({
  clientId: 'shop',
  bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  serializers: stringSerializers,
  acks: ProduceAcks.ALL,
})
const options = process.argv[2] === 'in-send' ? { acks: ProduceAcks.ALL } : {}

for (let i = 0; i < 10; i++) {
  await producer.send({ messages: [{ topic: 'orders', value: `order-${i}` }], ...options }).then(
    () => console.log(`confirmed order-${i}`),
    (error) => console.error(`failed to send order-${i}: ${error.message}`))
}
await producer.close()
