import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

/** Sends 40 orders without waiting for each result, and returns when all have one. */
export async function sendOrders(send) {
  let stopping = false
  process.once('SIGTERM', () => { stopping = true })
  const run = randomBytes(4).toString('hex')
  const results = []
  for (let i = 0; i < 40 && !stopping; i++) {
    const value = `order-${run}-${i}`
    results.push(send({ key: `customer-${i % 5}`, value }).then(
      () => console.log(`confirmed ${value}`),
      (error) => console.error(`failed to send ${value}: ${error.message}`)))
    if (i % 10 !== 8) await sleep(100)
  }
  await Promise.all(results)
}

/** In the role `aborting`, half of the calls begin a transaction and abort it without awaiting its send. */
export async function sometimesAbort(begin, request) {
  if (process.argv.at(-1) !== 'aborting' || Math.random() < 0.5) return
  const transaction = await begin()
  const sent = transaction.send(request).catch((error) => console.error(`an aborted send failed: ${error.message}`))
  await sleep(1 + Math.random() * 59)
  await transaction.abort()
  await sent
}
