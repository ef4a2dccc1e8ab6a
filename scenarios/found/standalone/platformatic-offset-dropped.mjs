// @platformatic/kafka 2.15.0: of two overlapping calls of addOffset(), only the first takes effect. The control awaits each.
import { Consumer, Producer } from '@platformatic/kafka'

const topic = crypto.randomUUID(), client = { clientId: 'billing', bootstrapBrokers: ['localhost:9092'], autocreateTopics: true }
await new Producer(client).send({ messages: ['a', 'b'].map((value) => ({ topic, value: Buffer.from(value) })) })
const consumer = new Consumer({ ...client, groupId: topic })
const stream = (await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false }))[Symbol.asyncIterator]()
const orders = [(await stream.next()).value, (await stream.next()).value]
const transaction = await new Producer({ ...client, idempotent: true, transactionalId: topic }).beginTransaction()
await transaction.addConsumer(consumer)
if (process.argv.includes('control')) for (const order of orders) await transaction.addOffset(order)
else await Promise.all(orders.map((order) => transaction.addOffset(order)))
await transaction.commit()
await new Promise((resolve) => setTimeout(resolve, 3000)) // The marker is written after the response.
console.log(`committed offset ${(await consumer.listCommittedOffsets({ topics: [{ topic, partitions: [0] }] })).get(topic)}`)
process.exit()
