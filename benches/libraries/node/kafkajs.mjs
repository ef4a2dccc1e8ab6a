import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka } from 'kafkajs'
import { sendOrders, sometimesAbort } from './orders.mjs'

const kafka = new Kafka({ clientId: 'survey', brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') })
const idempotence = { idempotent: true, maxInFlightRequests: 1 }

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function produce(settings) {
  const producer = kafka.producer(settings)
  await producer.connect()
  await sendOrders((message) => producer.send({ topic: 'orders', messages: [message] }))
  await producer.disconnect()
  process.exit(0) // After a connection error, disconnect() does not end the process.
}

async function consume(options) {
  const consumer = kafka.consumer({ groupId: 'billing' })
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
  process.once('SIGTERM', () => consumer.disconnect().then(() => process.exit(0), fail))
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
  await consumer.run(options)
}

async function charge({ message }) {
  await sleep(100)
  console.log(`charged ${message.value}`)
}

// KafkaJS does not send the group's generation with the offsets, so its guide asks for one transactional id per input partition.
const producers = []

async function invoice({ topic, partition, message: { key, value, offset } }) {
  if (!producers[partition]) {
    producers[partition] = kafka.producer({ ...idempotence, transactionalId: `billing-${topic}-${partition}` })
    await producers[partition].connect()
  }
  await sometimesAbort(() => producers[partition].transaction(), { topic: 'invoices', messages: [{ key, value }] })
  const transaction = await producers[partition].transaction()
  await sleep(100)
  await transaction.send({ topic: 'invoices', messages: [{ key, value }] })
  const partitions = [{ partition, offset: String(BigInt(offset) + 1n) }]
  await transaction.sendOffsets({ consumerGroupId: 'billing', topics: [{ topic, partitions }] })
  await transaction.commit()
}

const pipeline = () => consume({ autoCommit: false, eachMessage: (record) => invoice(record).catch(fail) })

await {
  consumer: () => consume({ eachMessage: charge }),
  producer: () => produce({}),
  idempotent: () => produce(idempotence),
  pipeline,
  aborting: pipeline,
}[process.argv.at(-1)]()
