// The horizontal axis. Idle periods are compressed, because most of a run is spent waiting.

const MILLISECOND = 1e6;

/** The largest number of knots of a scale. More of them would make each frame slow. */
const KNOTS = 400;

/** The relative width of a gap between two events, which grows with the logarithm of its duration. */
const room = (nanoseconds) => 1 + Math.log2(1 + nanoseconds / MILLISECOND);

/** Returns a scale from virtual time to `0..width`, for events at these ascending times. Without a width, each gap keeps its room. */
export const foldedScale = (times, end, width, most = KNOTS) => {
  const step = Math.max(1, Math.ceil(times.length / most));
  const chosen = times.filter((_, index) => index % step === 0);
  const knots = [...new Set([0, ...chosen, Math.max(end, 1)])].sort((a, b) => a - b);
  const places = [0];
  for (let index = 1; index < knots.length; index += 1) {
    places.push(places[index - 1] + room(knots[index] - knots[index - 1]));
  }
  const all = places.at(-1);
  return d3.scaleLinear(knots, places.map((place) => (place / all) * (width ?? all)));
};

/** Returns a time in seconds, as the terminal shows it: `3.074s`. */
export const seconds = (nanoseconds) => `${(Math.floor(nanoseconds / MILLISECOND) / 1000).toFixed(3)}s`;
