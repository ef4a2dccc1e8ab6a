// Commits one order in a transaction, and exits.
import { Producer, stringSerializers } from '@platformatic/kafka'

const producer = new Producer({
  clientId: 'shop',
  bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  serializers: stringSerializers,
  idempotent: true,
  transactionalId: 'shop',
  ...(process.env.WORKAROUND && { producerId: -1n, producerEpoch: -1 }),
})
const transaction = await producer.beginTransaction()
await transaction.send({ messages: [{ topic: 'orders', value: process.argv[2] }] })
await transaction.commit()
await producer.close()
