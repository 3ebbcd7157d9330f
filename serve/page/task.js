// Work that may take long: it shows how far it is, and can be stopped and continued.
import {el, fill} from './elements.js';
import {run} from './requests.js';

// Runs load(signal, progress) like run(), and returns its control, which is shown until a load has ended and again after
// progress(fraction). To continue, load is called again.
export function task(lifetime, label, load, {failed = () => {}, ...options} = {}) {
  const text = el('span.quiet'), bar = el('progress', {ariaLabel: label}), button = el('button', {onclick: toggle});
  const control = el('span.task', text, bar, button);
  let attempt;
  function progress(fraction) {
    control.hidden = false;
    bar.value = fraction;
  }
  function toggle() {
    attempt?.abort();
    attempt = attempt ? null : new AbortController();
    fill(text, attempt ? `${label}…` : 'Stopped, incomplete');
    fill(button, attempt ? 'Stop' : 'Continue');
    button.classList.toggle('stop', attempt !== null);
    if (!attempt) return;
    run(AbortSignal.any([lifetime, attempt.signal]), async signal => {
      await load(signal, progress);
      control.hidden = true;
    }, {...options, failed(problem, retries) {
      control.hidden = !retries;
      failed(problem, retries);
    }});
  }
  toggle();
  return control;
}
