// Preloaded into Node.js for an inspection. Before each write to a TCP socket, it prints the stack of the call that has
// caused the write. V8 adds the async functions that await that call.
"use strict";
const { AsyncLocalStorage } = require("async_hooks");
const channels = require("diagnostics_channel");
const { writeSync } = require("fs");
const { ClientRequest } = require("http");
const { Socket } = require("net");

// The same as in inspection.rs.
const MARK = "\x1eretrial-stack ";

process.setSourceMapsEnabled?.(true);

const capture = (below) => {
  const [limit, holder] = [Error.stackTraceLimit, {}];
  Error.stackTraceLimit = 100;
  Error.captureStackTrace(holder, below);
  Error.stackTraceLimit = limit;
  return String(holder.stack);
};

const wrap = (owner, name, before) => {
  const original = owner[name];
  owner[name] = function wrapper(...args) {
    before(this, wrapper);
    return original.apply(this, args);
  };
};

// HTTP clients write a request later, from the event loop. So its stack is kept with it, and then with its socket.
const [ofRequest, ofFetch, ofWrite] = [new WeakMap(), new WeakMap(), new WeakMap()];
wrap(ClientRequest.prototype, "write", (request, below) => ofRequest.has(request) || ofRequest.set(request, capture(below)));
wrap(ClientRequest.prototype, "end", (request, below) => ofRequest.has(request) || ofRequest.set(request, capture(below)));
wrap(Socket.prototype, "write", (socket, below) => ofWrite.set(socket, capture(below)));

const [fetching, ownFetch] = [new AsyncLocalStorage(), globalThis.fetch];
if (ownFetch) {
  globalThis.fetch = function fetch(...args) {
    return fetching.run(capture(fetch), ownFetch, ...args);
  };
}
channels.subscribe?.("undici:request:create", ({ request }) => ofRequest.set(request, fetching.getStore() ?? capture()));
channels.subscribe?.("undici:client:sendHeaders", ({ request, socket }) => ofFetch.set(socket, ofRequest.get(request) ?? ""));

// A stack is printed once, and then only its number, so that the limit on a program's output is not reached.
const numbers = new Map();
wrap(Socket.prototype, "_writeGeneric", (socket) => {
  if (socket.connecting || !socket.remotePort) return;
  const stack = ofRequest.get(socket._httpMessage) ?? ofFetch.get(socket) ?? ofWrite.get(socket) ?? "";
  const isKnown = numbers.has(stack);
  if (!isKnown) numbers.set(stack, numbers.size);
  writeSync(2, `${MARK}${process.pid}.${numbers.get(stack)}${isKnown ? "" : `\n${stack}`}`);
});
