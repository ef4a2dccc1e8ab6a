// @platformatic/kafka 2.15.0: the second producer with a transactional id is fenced. The control passes -1 as its id and epoch.
import { Producer } from '@platformatic/kafka'

const control = process.argv.includes('control') && { producerId: -1n, producerEpoch: -1 }
const name = crypto.randomUUID()
// The first producer of a new cluster really has the id 0, which would hide the bug.
for (const transactionalId of [`other-${name}`, name, name]) {
  const producer = new Producer({ clientId: 'shop', bootstrapBrokers: ['localhost:9092'], idempotent: true, transactionalId, ...control })
  console.log(await producer.beginTransaction().then(() => 'begun', (error) => error.findBy('apiId', 'PRODUCER_FENCED')?.apiId ?? error))
  await producer.close()
}
