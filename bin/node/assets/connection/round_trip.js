// The round-trip time to the nodes, by which the page extends its time limits. A limit that is short enough for a
// quick failover in an office would never be met over a satellite link.

/** The estimate is the fastest of this many responses. The slower ones include the node's own work. */
const SAMPLES_MAX = 5;
/** A node that does not respond is noticed even after very slow responses. */
const ESTIMATE_MAX_MS = 3_000;
/** A timeout raises the estimate by this much, in case the network has become slower. */
const TIMEOUT_STEP_MS = 150;
/** A new WebSocket needs DNS, TCP, TLS, the upgrade and `hello`. A request to another origin needs as many steps. */
const ROUND_TRIPS = 5;

export class RoundTrip {
  /** @param {number} firstMs the estimate until a response arrives */
  constructor(firstMs = pageRoundTrip()) {
    /** @type {number[]} */
    this.samples = [];
    this.estimateMs = Math.min(firstMs, ESTIMATE_MAX_MS);
  }

  /** @returns {boolean} whether a response has arrived since the start or the last timeout */
  get isMeasured() {
    return this.samples.length > 0;
  }

  /** @param {number} tookMs the time from a request to the headers of its response */
  responded(tookMs) {
    this.samples = [...this.samples, tookMs].slice(-SAMPLES_MAX);
    this.estimateMs = Math.min(...this.samples, ESTIMATE_MAX_MS);
  }

  timedOut() {
    this.samples = [];
    this.estimateMs = Math.min(this.estimateMs + TIMEOUT_STEP_MS, ESTIMATE_MAX_MS);
  }

  /**
   * @param {number} limitMs a time limit for a fast network
   * @returns {number} the limit for this one
   */
  extend(limitMs) {
    return limitMs + ROUND_TRIPS * Math.floor(this.estimateMs);
  }
}

/** @returns {number} the time that the request for the page itself took, or 0 if it is unknown */
function pageRoundTrip() {
  const [page] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
  // A service worker responds from its cache only after it has waited for a node that is down.
  return page && page.workerStart === 0 ? Math.max(page.responseStart - page.requestStart, 0) : 0;
}

/** The estimate that the whole page shares. */
export const roundTrip = new RoundTrip();
