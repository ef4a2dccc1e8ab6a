// @platformatic/kafka 2.15.0: the constructor's acks is ignored. The control passes it to send() too.
// One broker responds alike to acks=1 and acks=all, so this asks for acks=0, to which it does not respond.
import { ProduceAcks, Producer } from '@platformatic/kafka'

const acks = ProduceAcks.NO_RESPONSE
const producer = new Producer({ clientId: 'shop', bootstrapBrokers: ['localhost:9092'], autocreateTopics: true, acks })
const messages = [{ topic: crypto.randomUUID(), value: Buffer.from('order') }]
const { offsets } = await producer.send({ messages, ...(process.argv.includes('control') && { acks }) })
console.log(offsets?.length ? 'acknowledged' : 'no response')
await producer.close()
