// The libraries of examples and benchmarks are not installed for the type check, so they have the type `any`.
declare module "*";
