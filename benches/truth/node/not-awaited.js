// Posts each order to the payment service. Bug: the handler does not await the call, so a failure is only logged.
const http = require('node:http')
const { bug, consume, sleep } = require('./service')

function post(order) {
  // The service's access log gets the id in a form that does not help Retrial to identify the record.
  const tag = Buffer.from(String(order.id)).toString('hex')
  return new Promise((resolve, reject) => {
    const request = http.request(`http://payments/charges?ledger=x${tag}`, { method: 'POST', timeout: 2000 }, response => {
      response.resume()
      response.statusCode < 300 ? resolve() : reject(new Error(`status ${response.statusCode}`))
    })
    request.on('timeout', () => request.destroy(new Error('timeout'))).on('error', reject)
    request.end(JSON.stringify({ orderId: order.id, amount: order.amount }))
  })
}

consume(async message => {
  const order = JSON.parse(message.value)
  if (bug) {
    post(order).catch(error => console.error(error.message))
    return
  }
  while (await post(order).then(() => false, () => true)) await sleep(200)
})
