// Shared by the services in Node. BUG=yes switches a service's bug on.
const { writeSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const bug = process.env.BUG === 'yes'
const kafka = new Kafka({
  brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','),
  logLevel: logLevel.NOTHING,
  requestTimeout: 12000,
  retry: { retries: 20, maxRetryTime: 2000 },
})

// Writes one unbuffered line of the ground truth. ledger.py lists the entries.
const ledger = (...fields) => writeSync(2, `LEDGER ${fields.join(' ')}\n`)

const work = () => sleep(100 + Math.random() * 200)

async function consume(handle) {
  const consumer = kafka.consumer({ groupId: 'billing', sessionTimeout: 6000, heartbeatInterval: 2000, rebalanceTimeout: 10000 })
  consumer.on(consumer.events.CRASH, () => process.exit(1))
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    autoCommitThreshold: 3,
    eachMessage: ({ topic, partition, message }) => {
      ledger('got', 'billing', topic, partition, message.offset)
      return handle(message)
    },
  })
}

module.exports = { bug, consume, kafka, ledger, sleep, work }
