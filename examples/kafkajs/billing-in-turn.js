// Charges the customer of each order.
const { Kafka, logLevel } = require('kafkajs');

const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), logLevel: logLevel.ERROR });
const consumer = kafka.consumer({ groupId: 'billing' });

async function charge(order) {
  const answer = await fetch('http://payments/charges', { method: 'POST', body: order });
  if (!answer.ok) throw new Error(`${order} is not charged: ${answer.status}`);
}

async function main() {
  await consumer.connect();
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  await consumer.run({
    eachBatch: async ({ batch }) => {
      // forEach() does not await promises, and kafkajs commits the batch when eachBatch returns.
      for (const { value } of batch.messages) {
        await charge(value.toString());
      }
    },
  });
}

main();
