// Charts of the last minutes. Each has a cursor for the mouse, a finger and the arrow keys, and shows
// its numbers in the legend.

const HEIGHT = 132;
const MARGIN = { left: 52, right: 16, top: 10, bottom: 20 };

function draw(name, attributes = {}, text = '') {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.textContent = text;
  return element;
}

/** The next of 1, 2, 5, 10, … at or above `value`. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((step) => step * power).find((step) => step >= value * 0.9999);
}

/**
 * A chart of `series`: `{name, class, value(sample)}`, where `null` is a gap. `options` has `title`,
 * `format`, `smallest` (the least range of the axis) and `isStacked`. The axis is as long as the samples.
 */
class Chart {
  constructor(series, options) {
    this.series = series;
    this.options = options;
    this.samples = [];
    this.chosen = null;
    this.svg = draw('svg', { role: 'img', tabindex: '0' });
    this.figures = series.map(() => make('b'));
    this.when = make('p');
    const legend = series.map((one, at) => make('li', {},
      make('i', { class: `back ${one.class}` }), `${one.name} `, this.figures[at]));
    this.element = make('div', { class: 'card chart' },
      make('div', { class: 'card-head' }, make('h2', {}, options.title), this.when,
        make('ul', { class: 'legend' }, ...legend)),
      this.svg);
    for (const kind of ['pointermove', 'pointerdown']) {
      this.svg.addEventListener(kind, (event) => this.chooseAt(event.clientX - this.svg.getBoundingClientRect().left));
    }
    this.svg.addEventListener('pointerleave', () => this.choose(null));
    this.svg.addEventListener('blur', () => this.choose(null));
    this.svg.addEventListener('keydown', (event) => this.moveBy(event));
    new ResizeObserver(() => this.show()).observe(this.svg);
  }

  /** `samples` are objects with `time_ms`, the oldest first. */
  update(samples, interval_ms) {
    const chosen = this.samples[this.chosen];
    const span_ms = samples.length > 0 ? samples[samples.length - 1].time_ms - samples[0].time_ms : 0;
    Object.assign(this, { samples, interval_ms, span_ms: Math.max(span_ms, 30000) });
    const at = chosen ? samples.indexOf(chosen) : -1;
    this.chosen = at < 0 ? null : at;
    this.show();
  }

  x(time_ms) {
    const last = this.samples[this.samples.length - 1].time_ms;
    return MARGIN.left + (this.width - MARGIN.left - MARGIN.right) * (1 - (last - time_ms) / this.span_ms);
  }

  choose(at) {
    if (at !== this.chosen) {
      this.chosen = at;
      this.show();
    }
  }

  chooseAt(x) {
    if (this.samples.length === 0) return;
    const distances = this.samples.map((sample) => Math.abs(this.x(sample.time_ms) - x));
    this.choose(distances.indexOf(Math.min(...distances)));
  }

  moveBy(event) {
    const last = this.samples.length - 1;
    const from = this.chosen ?? last + 1;
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: last, Escape: null }[event.key];
    if (to === undefined || last < 0) return;
    event.preventDefault();
    this.choose(to === null ? null : Math.min(last, Math.max(0, to)));
  }

  show() {
    const { series, samples, options } = this;
    const values = samples.map((sample) => series.map((one) => one.value(sample)));
    this.showNumbers(values);
    this.svg.replaceChildren();
    const { width } = this.svg.getBoundingClientRect();
    this.width = width;
    if (width === 0) return;
    if (samples.length < 2) {
      const text = draw('text', { x: width / 2, y: HEIGHT / 2, 'text-anchor': 'middle' },
        'The first figures come in a few seconds');
      this.svg.append(text);
      return;
    }
    const heights = values.map((all) => (options.isStacked
      ? all.reduce((sum, value) => sum + (value ?? 0), 0) : Math.max(...all.map((value) => value ?? 0))));
    const top = roundUp(Math.max(options.smallest, ...heights));
    const bottom = HEIGHT - MARGIN.bottom;
    const y = (value) => bottom - (bottom - MARGIN.top) * (value / top);
    for (const share of [0, 0.5, 1]) {
      const at = Math.round(y(top * share)) + 0.5;
      this.svg.append(
        draw('line', { class: 'grid', x1: MARGIN.left, x2: width - MARGIN.right, y1: at, y2: at }),
        draw('text', { x: MARGIN.left - 7, y: at + 3.5, 'text-anchor': 'end' }, options.format(top * share)));
    }
    this.showTimes(width);
    const lower = samples.map(() => 0);
    series.forEach((one, at) => {
      const point = (n, value, aside = 0) => `${(this.x(samples[n].time_ms) + aside).toFixed(1)},${y(value).toFixed(1)}`;
      for (const run of this.runs(values.map((all) => all[at]))) {
        // A lone value would have no width.
        const places = run.length > 1 ? run.map((n) => [n, 0]) : [[run[0], -1], [run[0], 1]];
        const points = places.map(([n, aside]) => point(n, lower[n] + values[n][at], aside));
        if (options.isStacked) {
          const back = places.map(([n, aside]) => point(n, lower[n], aside)).reverse();
          this.svg.append(draw('polygon', { class: `area ${one.class}`, points: [...points, ...back].join(' ') }));
        } else {
          this.svg.append(draw('polyline', { class: `line ${one.class}`, points: points.join(' ') }));
        }
      }
      if (options.isStacked) values.forEach((all, n) => { lower[n] += all[at] ?? 0; });
    });
    if (this.chosen !== null) {
      const x = this.x(samples[this.chosen].time_ms);
      this.svg.append(draw('line', { class: 'cursor', x1: x, x2: x, y1: MARGIN.top, y2: bottom }));
    }
  }

  showTimes(width) {
    const minutes = Math.round(this.span_ms / 60000);
    const length = minutes > 1 ? `${minutes} min` : `${Math.round(this.span_ms / 1000)} s`;
    const first = draw('text', { x: MARGIN.left, y: HEIGHT - 5 }, `${length} ago`);
    const last = draw('text', { x: width - MARGIN.right, y: HEIGHT - 5, 'text-anchor': 'end' }, 'now');
    this.svg.append(first, last);
  }

  /** The positions of neighbours with values. Missing samples make a gap as well. */
  runs(values) {
    const runs = [];
    values.forEach((value, at) => {
      const before = this.samples[at - 1];
      const follows = before && values[at - 1] !== null
        && this.samples[at].time_ms - before.time_ms < 3 * this.interval_ms;
      if (value === null) return;
      if (follows) runs[runs.length - 1].push(at);
      else runs.push([at]);
    });
    return runs;
  }

  /** Those at the cursor, else the latest. */
  showNumbers(values) {
    const { series, samples, options } = this;
    const at = this.chosen ?? samples.length - 1;
    const text = (value) => (value === null || value === undefined ? '–' : options.format(value));
    this.figures.forEach((figure, n) => setText(figure, text(values[at]?.[n])));
    const ago = this.chosen === null ? 0 : samples[samples.length - 1].time_ms - samples[at].time_ms;
    setText(this.when, this.chosen === null ? '' : ago < 1000 ? 'now' : `${duration(ago)} ago`);
    const now = series.map((one, n) => `${one.name} ${text(values[at]?.[n])}`).join(', ');
    this.svg.setAttribute('aria-label', `${options.title}: ${now}`);
  }
}
