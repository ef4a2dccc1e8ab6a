// The libraries of examples and benchmarks are not installed for the type check, so they have the type `any`.
declare module "*";

// The part of the viewer's copy of preact with htm that its modules use.
declare module "preact" {
  export function html(strings: TemplateStringsArray, ...values: unknown[]): unknown;
  export function render(content: unknown, parent: Element | null): void;
  export function useState<T>(initial: T | (() => T)): [T, (next: T) => void];
  export function useRef<T>(initial: T): { current: T };
  export function useMemo<T>(compute: () => T, inputs: unknown[]): T;
  export function useEffect(effect: () => void | (() => void), inputs?: unknown[]): void;
  export function useLayoutEffect(effect: () => void | (() => void), inputs?: unknown[]): void;
}
