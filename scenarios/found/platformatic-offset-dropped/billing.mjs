// Invoices orders in one transaction for all that have been fetched.
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

const client = { clientId: 'billing', bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') }
const restartable = { producerId: -1n, producerEpoch: -1 } // See ../platformatic-restart-fenced.
const producer = new Producer({ ...client, ...restartable, serializers: stringSerializers, idempotent: true, transactionalId: 'billing' })
const consumer = new Consumer({ ...client, deserializers: stringDeserializers, groupId: 'billing', sessionTimeout: 10000 })
const stream = await consumer.consume({ topics: ['orders'], mode: 'committed', fallbackMode: 'earliest', autocommit: false })

const orders = []
for await (const order of stream) {
  orders.push(order)
  if (stream.readableLength > 0) continue
  const transaction = await producer.beginTransaction()
  await transaction.addConsumer(consumer)
  await transaction.send({ messages: orders.map(({ value }) => ({ topic: 'invoices', value })) })
  if (process.argv[2] === 'in-turn') {
    for (const order of orders) await transaction.addOffset(order)
  } else {
    await Promise.all(orders.map((order) => transaction.addOffset(order)))
  }
  await transaction.commit()
  orders.length = 0
}
