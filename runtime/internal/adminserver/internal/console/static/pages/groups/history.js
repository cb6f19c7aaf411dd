// The two graphs of a group's lag.
import { duration } from '../../lib/format.js';
import { historyCharts } from '../../lib/history.js';

/** @param {API.LagHistory} history */
export function lagCharts(history) {
  return historyCharts(history, [
    { title: 'Lag in records', lines: { Lag: (s) => s.records } },
    { title: 'Age of the oldest unread record', format: duration, lines: { Age: (s) => s.seconds } },
  ], 'once the group has committed an offset');
}
