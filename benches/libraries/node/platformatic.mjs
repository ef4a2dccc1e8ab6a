import { setTimeout as sleep } from 'node:timers/promises'
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import { sendOrders, sometimesAbort } from './orders.mjs'

const client = { clientId: 'survey', bootstrapBrokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') }

async function produce(settings) {
  const producer = new Producer({ ...client, serializers: stringSerializers, ...settings })
  await sendOrders((message) => producer.send({ messages: [{ topic: 'orders', ...message }] }))
  await producer.close()
}

async function consume(options, handle) {
  const consumer = new Consumer({ ...client, groupId: 'billing', deserializers: stringDeserializers })
  // The modes 'latest' (the default) and 'earliest' ignore the group's committed offsets.
  const stream = await consumer.consume({ topics: ['orders'], mode: 'committed', fallbackMode: 'earliest', ...options })
  process.once('SIGTERM', () => stream.close())
  for await (const message of stream) await handle(message, consumer)
  await consumer.close()
}

async function charge({ value }) {
  await sleep(100)
  console.log(`charged ${value}`)
}

async function pipeline() {
  // Without the two -1 a restarted producer is fenced: see scenarios/found/platformatic-restart-fenced.
  const transactional = { idempotent: true, transactionalId: process.env.MEMBER, producerId: -1n, producerEpoch: -1 }
  const producer = new Producer({ ...client, serializers: stringSerializers, ...transactional })
  await consume({ autocommit: false }, async (message, consumer) => {
    await sometimesAbort(() => producer.beginTransaction(), { messages: [{ topic: 'invoices', key: message.key, value: message.value }] })
    const transaction = await producer.beginTransaction()
    await transaction.addConsumer(consumer)
    await sleep(100)
    await transaction.send({ messages: [{ topic: 'invoices', key: message.key, value: message.value }] })
    await transaction.addOffset(message)
    await transaction.commit()
  })
  await producer.close()
}

// An error ends the process with 1.
await {
  consumer: () => consume({}, charge),
  producer: () => produce({}),
  idempotent: () => produce({ idempotent: true }),
  pipeline,
  aborting: pipeline,
}[process.argv.at(-1)]()
